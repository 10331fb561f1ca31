#!/bin/sh
# Runs main.ts in a mount and a network namespace of its own. However the suite ends, the kernel then unmounts its
# volume and detaches the loop device.
set -eu

refuse() {
  echo "this test cannot run here: $1" >&2
  exit 1
}

[ "$(id -u)" = 0 ] || refuse 'it needs root'
[ -e /dev/loop-control ] || refuse 'it needs loop devices'
for need in unshare:util-linux setpriv:util-linux fallocate:util-linux mkfs.ext4:e2fsprogs ip:iproute2; do
  command -v "${need%:*}" >/dev/null || refuse "${need%:*} is not on PATH (package ${need#*:})"
done

exec unshare --mount --net --propagation private sh -c 'ip link set lo up && exec "$@"' sh \
  node --enable-source-maps dist/test/suites/soak/main.js "$@"
