/** The files with which every machine begins. */
import { copyFileSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from '../../support/repository.js';
import { BaseImages, copyTree, NODE_VERSION } from '../image/base-images.js';
import { run } from '../image/host.js';

/** Debian's etcd is only fetched: machines have no network, and not all of them want it. */
const INSTALL = `
  export DEBIAN_FRONTEND=noninteractive TMPDIR=/tmp
  # conda-forge's Node.js brings its own OpenSSL, which Debian's programs must not load.
  sed -i /local/d /etc/ld.so.conf.d/*.conf
  apt-get update
  apt-get install -y --no-install-recommends systemd dbus sudo procps iproute2 openssl openssh-server rsync
  systemctl disable ssh
  apt-get install -y --no-install-recommends --download-only etcd-server
  # conda-forge's Node.js looks for this file where it was installed, which may be a hidden home.
  echo DefaultEnvironment=OPENSSL_CONF=/dev/null >> /etc/systemd/system.conf
  : > /etc/machine-id
  : > /etc/resolv.conf`;

/** Makes a Debian with systemd and this Node.js at `root`. kvorum's package lies in its /root. */
export function makeRoot(baseDirectory: string, root: string): void {
  copyTree(new BaseImages(baseDirectory).root(`node:${NODE_VERSION}-bookworm-slim`), root);
  for (const path of ['/etc/resolv.conf', '/etc/hosts']) copyFileSync(path, join(root, path));
  mkdirSync(join(root, 'var/cache/apt/archives/partial'), { recursive: true });
  run('unshare', ['--mount', '--pid', '--fork', 'chroot', root, 'sh', '-ec', INSTALL]);
  run('npm', ['pack', repositoryRoot, '--pack-destination', join(root, 'root')]);
}
