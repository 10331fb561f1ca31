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

# Prints a file of variables in the form that systemd reads as a shell would. systemd drops a line with `export` or a
# byte order mark, and keeps a comment as part of the value. An error does not show its line, which may have a secret.
settings_in() {
  case $(od -An -N2 -tx1 < "$1" | tr -d ' ') in fffe | feff) encoding=UTF-16 ;; *) encoding=UTF-8 ;; esac
  iconv -f $encoding -t UTF-8 < "$1" > "$files/text" || fail "$1 is not text in UTF-8"
  tr '\0' '\1' < "$files/text" | FILE=$1 LC_ALL=C awk -v q="'" '
    function refuse(advice) {
      print ENVIRON["FILE"] ", line " number ": " advice > "/dev/stderr"
      exit 1
    }
    function convert(line,  name) {
      number++
      sub(/^(\357\273\277|[ \t])+/, "", line)
      if (line == "" || sub(/^[#;]/, "#", line)) {
        # Up to systemd 253, a backslash continues a comment.
        sub(/\\+$/, "", line)
        return line
      }
      sub(/^export[ \t]+/, "", line)
      if (line ~ /[\001-\010\013-\037]/ || !match(line, /^[A-Za-z_][A-Za-z0-9_]*[ \t]*=/)) refuse("write NAME=value")
      name = substr(line, 1, RLENGTH)
      line = substr(line, RLENGTH + 1)
      gsub(/[ \t]/, "", name)
      if (line ~ /^[ \t]+#/) return name
      sub(/^[ \t]+/, "", line)
      if (match(line, "^" q "[^" q "]*" q) || match(line, /^"[^"$`\\]*"/)) {
        if (substr(line, RLENGTH + 1) ~ /^([ \t]+(#.*)?)?$/) return name substr(line, 1, RLENGTH)
      }
      sub(/[ \t]+(#.*)?$/, "", line)
      if (line ~ /[^ -~]|^~|["$`\\;&|<>()]/ || index(line, q))
        refuse("systemd and a shell may read this value differently: write it in single quotes, on one line")
      return name (line ~ /[ #]/ ? q line q : line)
    }
    {
      sub(/\r$/, "")
      count = split($0 "\r", lines, "\r")
      for (at = 1; at < count; at++) print convert(lines[at])
    }'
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
  settings_in "$file"
  echo
done > "$files/settings"
rm "$files/text"

# Without -o, root would give the key and the script to whoever has our user id on that machine.
tar -C "$files" -cf - . | ssh "$host" "set -e
  files=\$(mktemp -d); trap 'rm -rf \"\$files\"' EXIT; cd \"\$files\"; tar -xof -
  \$([ \$(id -u) = 0 ] || echo sudo -n) sh install.sh --on-the-machine ${host#*@}"
