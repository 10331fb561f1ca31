#!/bin/bash
# The first process of a machine, in its new namespaces: lays out what it sees, then becomes systemd.
# Arguments: the root that all machines share, this machine's directory, and its name.
set -euo pipefail
base=$1 directory=$2 name=$3

mkdir -p "$directory"/{upper,work,root}
mount -t overlay -o "lowerdir=$base,upperdir=$directory/upper,workdir=$directory/work" overlay "$directory/root"
cd "$directory/root"
echo "$name" >etc/hostname
echo "127.0.0.1 localhost $name" >etc/hosts

# Whatever concerns the whole kernel or a console.
for unit in systemd-{sysctl,binfmt,modules-load,random-seed,pstore,logind}.service modprobe@.service \
  systemd-journald-audit.socket {getty,timers}.target lib/systemd/system/{sys,proc,dev}-*mount; do
  ln -sf /dev/null "etc/systemd/system/${unit##*/}"
done
mount -t proc proc proc
mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys
# Given this one, systemd leaves the hierarchies of cgroup v1 alone.
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs run
mount -t tmpfs -o mode=755 tmpfs dev
cp -a /dev/{null,zero,full,random,urandom} dev/
mkdir dev/pts
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx

pivot_root . mnt
hash -r
umount --lazy /mnt
mount --make-rshared /
echo 'the machine is up'
container=other exec setpriv \
  --bounding-set=-sys_time,-sys_module,-sys_rawio,-audit_control,-audit_read,-audit_write,-syslog \
  /lib/systemd/systemd
