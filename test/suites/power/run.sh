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
[ -e /dev/fuse ] || refuse 'it needs FUSE'
for need in unshare:util-linux setpriv:util-linux mkfs.ext4:e2fsprogs fallocate:util-linux losetup:mount mkfs.xfs:xfsprogs cc:gcc pkg-config:pkg-config; do
  command -v "${need%:*}" >/dev/null || refuse "${need%:*} is not on PATH (package ${need#*:})"
done
pkg-config --exists fuse3 || refuse 'libfuse is missing (package libfuse3-dev)'
command -v "${KVORUM_ETCD_ORACLE:-etcd}" >/dev/null || refuse 'etcd is not on PATH (package etcd-server)'

# The disks' processes return to this namespace; cached-disk.c says why.
exec 9</proc/self/ns/mnt
exec unshare --mount --propagation private node --enable-source-maps dist/test/suites/power/main.js "$@"
