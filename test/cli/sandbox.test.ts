import assert from 'node:assert/strict';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { Config } from '../../src/config/index.js';
import { Sandbox } from '../../src/daemon/sandbox.js';
import { readKeyPair } from '../../src/transport/index.js';
import { loadForFirstStart } from '../config/first-start.js';
import { temporaryDirectory } from '../support/directories.js';
import { needsLinux } from '../support/platforms.js';

// On macOS, /var and /home are links that lead out of these mounts.
const NEEDS_LINUX = needsLinux("the directories of systemd's sandbox");
const MOUNTS = `
1 0 8:1 / / ro,relatime - ext4 /dev/sda1 rw
2 1 8:1 /var/lib/etcd /var/lib/etcd rw,relatime - ext4 /dev/sda1 rw
3 1 0:5 /systemd/inaccessible/dir /home ro,nosuid - tmpfs tmpfs rw
4 1 0:6 / /var/tmp rw - tmpfs tmpfs rw
5 4 0:6 /systemd-private-1f-store.service-Ab/tmp /var/tmp rw - tmpfs tmpfs rw
6 1 8:2 / /srv/open\\040disk rw - ext4 /dev/sda2 rw`;
const sandbox = new Sandbox(MOUNTS, '0::/system.slice/store.service\n');

async function configWith(flag: string): Promise<Config> {
  const request = await loadForFirstStart(['--data-dir=/var/lib/etcd/default', flag], {});
  assert.ok(request.action === 'start');
  return request.config;
}

const adviceWith = async (flag: string): Promise<string> =>
  sandbox
    .obstacles(await configWith(flag))
    .map(({ advice }) => advice)
    .join('\n');

for (const [flag, expected] of [
  ['--data-dir=/var/lib/etcd2', /`ReadWritePaths=-\/var\/lib\/etcd2` with `systemctl edit store`/],
  ['--data-dir=/home/a', /`ProtectHome=read-only`, `ReadWritePaths=-\/home\/a`/],
  ['--data-dir=/var/tmp/a', /emptied at each stop.*`PrivateTmp=false`, `ReadWritePaths=/],
  ['--wal-dir=/srv/100% log', /`ReadWritePaths="-\/srv\/100%% log"`/],
  ['--backup-url=file:///mnt/b', /`ReadWritePaths=-\/mnt\/b`/],
  ['--witness-url=file:///mnt/w', /`ReadWritePaths=-\/mnt\/w`/],
  ['--log-outputs=stderr,/srv/l/log', /^[^\n]*`ReadWritePaths=-\/srv\/l`/],
  ['--audit-log=/srv/a/log', /`ReadWritePaths=-\/srv\/a`/],
  ['--audit-log=/log', /give a path below/],
  ['--listen-metrics-urls=unix:///run/etcd/m', /`RuntimeDirectory=etcd`/],
  ['--initial-restore-url=file:///home/a', /`ProtectHome=read-only` with/],
] as const) {
  test(`a service is told what ${flag} needs`, NEEDS_LINUX, async () => {
    assert.match(await adviceWith(flag), expected);
  });
}

test('what the service can use gets no advice', NEEDS_LINUX, async () => {
  assert.equal(await adviceWith('--wal-dir=/srv/open disk/wal'), '');
  assert.equal(await adviceWith('--initial-restore-url=file:///mnt/b'), '');
  assert.equal(await adviceWith('--backup-url=s3://bucket/b'), '');
  assert.equal(Sandbox.ofProcess({}), undefined);
});

test('what is written to a private /tmp would be lost, except for logs', NEEDS_LINUX, async () => {
  const losesData = async (flag: string): Promise<boolean> =>
    sandbox.obstacles(await configWith(flag)).some((obstacle) => obstacle.losesData);
  for (const flag of ['data-dir=', 'wal-dir=', 'backup-url=file://', 'witness-url=file://'])
    assert.ok(await losesData(`--${flag}/var/tmp/a`), flag);
  for (const flag of ['--log-outputs=/var/tmp/log', '--data-dir=/home/a'])
    assert.ok(!(await losesData(flag)), flag);
});

test('a link counts as the place to which it leads', NEEDS_LINUX, async (t) => {
  const link = join(temporaryDirectory(t), 'link');
  symlinkSync('/home/a', link);
  assert.match(await adviceWith(`--wal-dir=${link}/wal`), /^\/home\/a\/wal is hidden/);
});

test(
  'a failed start is blamed on the sandbox only for the path that has failed',
  NEEDS_LINUX,
  async () => {
    const config = await configWith('--wal-dir=/srv/a/wal');
    const advice = (fields: object, message = ''): string => {
      const cause = Object.assign(new Error(message), fields);
      return sandbox.adviceFor(new Error('any text', { cause }), config) ?? '';
    };
    assert.match(advice({ code: 'EROFS', path: '/srv/a' }), /ReadWritePaths/);
    assert.match(advice({ code: 'EACCES', path: '/home/a/m1.crt' }), /ProtectHome/);
    assert.equal(advice({ code: 'EACCES', path: '/etc/m1.crt' }), '');
    assert.equal(advice({ code: 'EIO', path: '/home/a/m1.crt' }), '');
    const ofLevelDb = 'IO error: /srv/a/wal/LOCK: Read-only file system';
    assert.match(advice({ code: 'LEVEL_IO_ERROR' }, ofLevelDb), /ReadWritePaths/);
  },
);

test(
  'a certificate or a configuration file that the sandbox hides gets advice',
  NEEDS_LINUX,
  async () => {
    const adviceOf = async (read: () => unknown): Promise<string> =>
      sandbox.adviceFor(await (async () => read())().catch((error: unknown) => error), undefined) ??
      '';
    const path = '/home/kvorum-no-such-user/file';
    assert.match(await adviceOf(() => readKeyPair(path, path)), /ProtectHome/);
    assert.match(
      await adviceOf(() => loadForFirstStart([`--config-file=${path}`], {})),
      /ProtectHome/,
    );
  },
);
