#!/bin/sh
# Sets up a new member under systemd over ssh, as docs/install.md (As a service) does by hand, and starts it.
#
#   deploy/install.sh root@10.0.0.1 kvorum-VERSION.tgz certs/master1 [FILE...]
#
# The directory is one of `kvorum certs create`. Each FILE has further variables, such as the backup's credentials.
# The machine needs Node.js with npm. A user other than root needs sudo without a password.
set -eu

fail() {
  echo "$*" >&2
  exit 1
}

on_the_machine() {
  # A member with data ignores the cluster in its settings, and other settings may name other data.
  for file in /var/lib/etcd/member /var/lib/etcd/*/member /etc/default/etcd; do
    [ -e "$file" ] || continue
    cmp -s settings /etc/default/etcd ||
      fail "$host has $file, so nothing is changed. For a machine that has run a member, see docs/install.md.
If it never has, run 'systemctl disable --now etcd' there, move $file aside, and try again."
  done
  umask 022
  npm install --global --prefix /usr/local --loglevel=error ./kvorum.tgz > /dev/null
  id etcd > /dev/null 2>&1 || useradd --system --home-dir /var/lib/etcd etcd
  install -D -o etcd -m 600 -t /etc/etcd/tls ca.crt tls.crt tls.key
  install -D -m 600 settings /etc/default/etcd.part
  sync /etc/etcd/tls/* /etc/default/etcd.part
  mv /etc/default/etcd.part /etc/default/etcd
  cp /usr/local/lib/node_modules/kvorum/deploy/etcd.service /etc/systemd/system/
  refusal=$(systemctl reenable etcd 2>&1) || fail "$host: $refusal"
  # The first member of a cluster waits for the others, so the start cannot be awaited.
  systemctl start --no-block etcd
  waited=0
  for _ in $(seq 120); do
    status=$(systemctl show --value --property=StatusText etcd)
    case $status in '' | starting:*) ;; *) waited=$((waited + 1)) ;; esac
    case $(systemctl show --value --property=SubState etcd) in
      running) echo "$host: etcd serves" && return ;;
      start) [ $waited -lt 10 ] || { echo "$host: $status" && return; } ;;
      auto-restart* | failed) break ;;
    esac
    sleep 1
  done
  fail "$host: etcd does not serve. Its log ends with:
$(journalctl --unit=etcd --lines=5 --output=cat)"
}

if [ "${1-}" = --on-the-machine ]; then
  host=$2
  on_the_machine
  exit
fi

[ $# -ge 3 ] || fail "usage: $0 USER@HOST PACKAGE DIRECTORY [FILE...]"
host=$1 package=$2 member=$3
shift 3
case $host in -* | *[!A-Za-z0-9@:._-]*) fail "$host is not USER@HOST" ;; esac

files=$(mktemp -d)
trap 'rm -rf "$files"' EXIT
trap 'exit 1' HUP INT TERM
cp -- "$0" "$files/install.sh"
cp -- "$package" "$files/kvorum.tgz"
cp -- "$member/ca.crt" "$member/tls.crt" "$member/tls.key" "$files"
for file in "$member/etcd.env" "$@"; do
  cat -- "$file"
  echo
done > "$files/settings"

# Without -o, root would give the key and the script to whoever has our user id on that machine.
tar -C "$files" -cf - . | ssh "$host" "set -e
  files=\$(mktemp -d); trap 'rm -rf \"\$files\"' EXIT; cd \"\$files\"; tar -xof -
  \$([ \$(id -u) = 0 ] || echo sudo -n) sh install.sh --on-the-machine ${host#*@}"
