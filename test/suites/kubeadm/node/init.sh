#!/bin/bash
# The first process of a node, in its new namespaces: lays out what the node sees, then runs
# containerd and the kubelet until its standard input ends.
# Arguments: the node's directory, name and address, then the paths of Kubernetes' programs.
set -euo pipefail
here=$(dirname "$0") directory=$1 name=$2 address=$3
shift 3

# Whatever the node writes goes to its directory.
for path in /etc /usr; do
  mkdir -p "$directory/upper$path" "$directory/work$path"
  mount -t overlay -o "lowerdir=$path,upperdir=$directory/upper$path,workdir=$directory/work$path" overlay "$path"
done
for program in "$@" "$here/systemctl"; do
  cp --remove-destination "$program" /usr/local/bin/
done
rm -rf /etc/kubernetes /etc/containerd /etc/cni /etc/hosts /etc/resolv.conf
mkdir -p /etc/containerd /etc/cni/net.d
cp "$here/containerd.toml" /etc/containerd/config.toml
cp "$here/pods.conflist" /etc/cni/net.d/
for path in /var/lib /var/log /var/tmp /mnt /opt; do
  mkdir -p "$directory$path"
  mount --bind "$directory$path" "$path"
done
mount -t tmpfs tmpfs /run
mount -o remount,bind,ro /

# The kubelet wants these settings of the whole kernel. It gets plain files, and can write no others.
for path in /proc/sys/{fs,kernel,vm}; do mount --bind -o ro "$path" "$path"; done
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  file=$(mktemp /run/setting.XXXXXX)
  echo "${setting#*=}" >"$file"
  mount --bind "$file" "/proc/sys/${setting%=*}"
done

# Mounted anew, the hierarchies begin at the node's own cgroups.
hierarchies=$(awk '$3 == "cgroup" { print $2, $4 }' /proc/mounts)
umount --recursive --lazy /sys
mount -t sysfs -o ro sysfs /sys
mount -t tmpfs tmpfs /sys/fs/cgroup
while read -r path options; do
  mkdir "$path"
  mount -t cgroup -o "$(sed 's/,release_agent=[^,]*//' <<<"$options")" cgroup "$path"
done <<<"$hierarchies"
mount --make-rshared /

# No route leads out. kubeadm wants a default one, so it points at an address that nobody has.
hostname "$name"
printf '127.0.0.1 localhost\n%s %s\n' "$address" "$name" >/etc/hosts
: >/etc/resolv.conf
ip link set lo up
ip link add node0 type bridge
ip address add "$address/24" dev node0
ip link set node0 up
ip route add default via "${address%.*}.254"
echo 1 >/proc/sys/net/ipv4/ip_forward

containerd >/var/log/containerd.log 2>&1 </dev/null &
# As systemd does with kubeadm's unit: start the kubelet again as long as it is wanted.
while sleep 1; do
  [ -e /run/kubelet.wanted ] && source /var/lib/kubelet/kubeadm-flags.env || continue
  kubelet --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf \
    --kubeconfig=/etc/kubernetes/kubelet.conf --config=/var/lib/kubelet/config.yaml \
    $KUBELET_KUBEADM_ARGS &
  echo $! >/run/kubelet.pid
  wait $! || rm -f /run/kubelet.pid
done >/var/log/kubelet.log 2>&1 </dev/null &

echo 'the node is up'
read -r || true
