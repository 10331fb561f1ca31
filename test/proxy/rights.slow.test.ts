import assert from 'node:assert/strict';
import { after, before, suite, type TestContext, test } from 'node:test';
import { Auth } from '../../src/proto/generated/etcdserverpb.js';
import { TcpProxy } from '../peer/support/tcp-proxy.js';
import { CleanupList } from '../support/cleanup.js';
import { EtcdClient, type WatchStream } from '../support/etcd-client.js';
import type { GrpcCallOptions } from '../support/grpc.js';
import { type Member, startMember } from '../support/member.js';
import { proxyFor } from './support/start-proxy.js';

const { methods } = Auth;
const key = Buffer.from('secret');
const READ = 0;
const TOKEN_SECONDS = 3;

suite('the gRPC proxy and the rights of its clients', { timeout: 120_000 }, () => {
  const cleanup = new CleanupList();
  let member: Member;
  let direct: EtcdClient;

  before(async () => {
    member = await startMember(cleanup, { flags: [`--auth-token-ttl=${TOKEN_SECONDS}`] });
    direct = new EtcdClient(member.clientAddress);
    cleanup.after(() => direct.close());
    await direct.call(methods.userAdd, { name: 'root', password: 'r' });
    await direct.call(methods.userGrantRole, { user: 'root', role: 'root' });
    await direct.call(methods.userAdd, { name: 'ann', password: 'a' });
    await direct.call(methods.roleAdd, { name: 'reader' });
    await direct.call(methods.roleGrantPermission, {
      name: 'reader',
      perm: { permType: READ, key },
    });
    await direct.call(methods.userGrantRole, { user: 'ann', role: 'reader' });
    await direct.call(methods.authEnable, {});
  });
  after(() => cleanup.run());

  const clientOf = async (t: TestContext, endpoint: string): Promise<EtcdClient> => {
    const client = new EtcdClient((await proxyFor(t, [endpoint])).address);
    t.after(() => client.close());
    return client;
  };
  const tokenOf = async (name: string): Promise<string> =>
    (await direct.call(methods.authenticate, { name, password: name.slice(0, 1) })).token;
  const writeSecret = async (): Promise<number> =>
    direct.put('secret', '', { metadata: { token: await tokenOf('root') } });
  /** Until members do not know the token any more; asking for it would prolong its life. */
  const loginIsOver = async (options: GrpcCallOptions): Promise<void> => {
    do await new Promise((resolve) => setTimeout(resolve, 1500 * TOKEN_SECONDS));
    while (
      await direct.get('secret', options).then(
        () => true,
        () => false,
      )
    );
  };

  test('a login that is over begins no new watch, though an old one goes on', async (t) => {
    const client = await clientOf(t, member.clientAddress);
    const options = { metadata: { token: await tokenOf('ann') } };
    const early = client.watch({ key }, options);
    await begun(early);
    await loginIsOver(options);
    const startRevision = await writeSecret();
    await early.waitForEvents(1);
    const late = client.watch({ key, startRevision }, options);
    await late.waitFor('answer', ({ responses }) => responses.length > 0);
    assert.match(late.responses[0]?.cancelReason ?? '', /invalid auth token/);
  });

  test('a watch whose login is over is sent to log in again when its member is gone', async (t) => {
    const way = await TcpProxy.start(member.clientPort, t);
    const client = await clientOf(t, way.url);
    const options = { metadata: { token: await tokenOf('ann') } };
    const watch = client.watch({ key }, options);
    await begun(watch);
    await loginIsOver(options);
    way.cut();
    way.mend();
    assert.ok(await watch.stream.until(() => watch.stream.ending !== undefined, 20_000));
    // Clients begin anew after this one, and after no other.
    assert.equal(watch.stream.ending?.code, 14);
    assert.equal(watch.responses.length, 1);
  });
});

const begun = (watch: WatchStream): Promise<void> =>
  watch.waitFor('begin', ({ responses }) => responses[0]?.created === true);
