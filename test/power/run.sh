#!/bin/sh
# Runs main.ts in a mount namespace of its own. However the suite ends, the kernel then unmounts its file systems and
# detaches their loop devices.
set -eu

refuse() {
  echo "this test cannot run here: $1" >&2
  exit 1
}

[ "$(id -u)" = 0 ] || refuse 'it needs root'
[ -e /dev/loop-control ] || refuse 'it needs loop devices'
for need in unshare:util-linux setpriv:util-linux mkfs.ext4:e2fsprogs mkfs.xfs:xfsprogs xfs_io:xfsprogs; do
  command -v "${need%:*}" >/dev/null || refuse "${need%:*} is not on PATH (package ${need#*:})"
done
command -v "${KVORUM_ETCD_ORACLE:-etcd}" >/dev/null || refuse 'etcd is not on PATH (package etcd-server)'

exec unshare --mount --propagation private node --enable-source-maps dist/test/power/main.js "$@"
