import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import {
  Auth,
  KV,
  Maintenance,
  type StatusResponse,
} from '../../../src/proto/generated/etcdserverpb.js';
import { Cluster } from '../../cluster/support/cluster.js';
import type { ClusterMember } from '../../cluster/support/cluster-member.js';
import type { Cleanup } from '../../support/cleanup.js';
import { Dice } from '../../support/dice.js';
import type { EtcdClient } from '../../support/etcd-client.js';
import { type GrpcCallOptions, GrpcError } from '../../support/grpc.js';
import { waitUntil } from '../../support/wait.js';
import { peerHash } from './peer-hash.js';
import type { ProofOptions } from './proof.js';
import type { Report } from './report.js';

interface ShareUsersOptions extends ProofOptions {
  /** The program whose members hear of every token and right before they refuse anybody. */
  readonly patient: ProofOptions['initialProgram'];
}

const { methods } = Auth;
const WRITES = 200;
const ROOT = { name: 'root', password: 'root' };
const ALICE = { name: 'alice', password: 'alice' };
/** The rights have changed while a write was under way. */
const OLD = /revision of auth store is old/;
const RETRIES = 20;
const RETRY_MS = 50;

/** Members of two programs, with authentication: what one says of a user holds at all others. */
export async function shareUsers(
  cleanup: Cleanup,
  report: Report,
  {
    initialProgram,
    secondProgram = initialProgram,
    initialFlags: flags,
    seed,
    patient,
  }: ShareUsersOptions,
): Promise<void> {
  const programs = [initialProgram, secondProgram];
  const cluster = await report.step('a cluster with authentication', async () => {
    const started = await Cluster.start(cleanup, { size: 3, programs, flags });
    await storeUsers(started.members);
    await enable(started.members);
    return started;
  });
  const users = new SharedUsers(cluster.members, patient);
  const dice = new Dice(seed);
  for (const leader of cluster.members) {
    await report.step(`${leader.name} leads`, () => users.lead(leader));
    await report.step('a token of each member serves at all others', () => users.logInEverywhere());
    await report.step('a new right holds everywhere, a new password ends all tokens', () =>
      users.change(),
    );
    await report.step('writes are judged alike by all while rights change', () =>
      users.writeWhileRightsChange(dice),
    );
    await report.step(
      `${leader.name} is killed: tokens serve at the others, new ones everywhere`,
      () => users.restart(leader),
    );
  }
  await report.step('without authentication nobody needs a token', () => users.disable());
}

/** `alice` may do everything below `alice/`, once {@link enable} was called. */
export async function storeUsers([first, second, third]: readonly ClusterMember[]): Promise<void> {
  assert.ok(first !== undefined && second !== undefined && third !== undefined);
  for (const user of [ROOT, ALICE]) {
    await first.client.call(methods.userAdd, user);
    await second.client.call(methods.roleAdd, { name: user.name });
    await third.client.call(methods.userGrantRole, { user: user.name, role: user.name });
  }
  await second.client.call(methods.roleGrantPermission, { name: 'alice', perm: below('alice') });
}

async function enable([first]: readonly ClusterMember[]): Promise<void> {
  await first?.client.call(methods.authEnable, {});
}

/** Whoever was stored is still there, with password and rights, and is known to every member. */
export async function findUsers(
  members: readonly ClusterMember[],
  patient: ShareUsersOptions['patient'],
): Promise<void> {
  await enable(members);
  await new SharedUsers(members, patient).logInEverywhere();
}

/** Everything that may be done with keys below a name. */
function below(name: string) {
  return { permType: 2, key: Buffer.from(`${name}/`), rangeEnd: Buffer.from(`${name}0`) } as const;
}

class SharedUsers {
  readonly #members: readonly ClusterMember[];
  readonly #patient: ShareUsersOptions['patient'];

  constructor(members: readonly ClusterMember[], patient: ShareUsersOptions['patient']) {
    this.#members = members;
    this.#patient = patient;
  }

  async logInEverywhere(): Promise<void> {
    for (const giver of this.#members) {
      for (const taker of this.#members) await this.#use(taker, await this.#logIn(giver, ALICE));
    }
  }

  async change(): Promise<void> {
    for (const [index, member] of this.#members.entries()) {
      const other = this.#members[(index + 1) % this.#members.length] ?? member;
      const root = await this.#logIn(member, ROOT);
      const alice = await this.#logIn(other, ALICE);
      const role = `extra-${member.name}`;
      const perm = below('extra');
      await this.#ask(member, (client) => client.call(methods.roleAdd, { name: role }, root));
      await this.#ask(other, (client) =>
        client.call(methods.roleGrantPermission, { name: role, perm }, root),
      );
      await this.#ask(member, (client) =>
        client.call(methods.userGrantRole, { user: 'alice', role }, root),
      );
      for (const one of this.#members) {
        await this.#ask(one, (client) => client.put('extra/a', '1', alice));
      }
      await this.#ask(other, (client) => client.call(methods.roleDelete, { role }, root));
      await this.#assertAllRefuse('extra/a', alice, /permission denied/);
      await this.#ask(member, (client) => client.call(methods.userChangePassword, ALICE, root));
      await this.#assertAllRefuse('alice/a', alice, /invalid auth token/);
    }
  }

  /** Many writes of alice through all members, while she loses her role and gets it back. */
  async writeWhileRightsChange(dice: Dice): Promise<void> {
    const [first] = this.#members;
    assert.ok(first !== undefined);
    const root = await this.#logIn(first, ROOT);
    // Before anything changes: etcd gives no token until nothing has changed since it compared the password.
    const alice = await this.#logIn(first, ALICE);
    // One of etcd's members that lags would refuse her first write.
    for (const member of this.#members) {
      await this.#ask(member, (client) => client.put('alice/', member.name, alice));
    }
    let isWriting = true;
    const change = async (): Promise<void> => {
      const request = { name: 'alice', user: 'alice', role: 'alice' };
      while (isWriting) {
        for (const method of [methods.userRevokeRole, methods.userGrantRole] as const) {
          const member = dice.pick(this.#members) ?? first;
          await this.#ask(
            member,
            async (client) => void (await client.call(method, request, root)),
          );
        }
      }
    };
    const writing = Promise.all(this.#members.map((member) => this.#writeMuch(member, alice)));
    const stopped = writing.finally(() => {
      isWriting = false;
    });
    const [refused] = await Promise.all([stopped, change()]);
    const isMixed = refused.every((count) => count > 0 && count < WRITES);
    assert.ok(isMixed, `${refused.join()} of ${WRITES} writes were refused`);
    const revision = (await first.client.range('', root)).header?.revision ?? 0;
    const hashes = await Promise.all(this.#members.map((member) => peerHash(member, revision)));
    assert.equal(new Set(hashes).size, 1, `hashes at ${revision}: ${hashes.join()}`);
  }

  async restart(member: ClusterMember): Promise<void> {
    const others = this.#members.filter((other) => other !== member);
    const tokens = await Promise.all(this.#members.map((giver) => this.#logIn(giver, ALICE)));
    await member.kill();
    await member.start();
    for (const alice of tokens) {
      for (const other of others) await this.#use(other, alice);
      // It has heard again of those tokens alone that its log gives after what was on disk.
      const answer: unknown = await member.client.get('alice/', alice).catch((error) => error);
      assert.ok(!(answer instanceof Error) || isRefusal(answer, /invalid auth token/), `${answer}`);
    }
    await this.logInEverywhere();
  }

  /** Makes a member the leader. All are asked in the name of root. */
  async lead(next: ClusterMember): Promise<void> {
    const statusOf = async (member: ClusterMember): Promise<StatusResponse> =>
      member.client.call(Maintenance.methods.status, {}, await this.#logIn(member, ROOT));
    await waitUntil(`${next.name} to lead`, async () => {
      const { leader } = await statusOf(next);
      if (leader === next.id) return true;
      const leading = this.#members.find(({ id }) => id === leader);
      const move = { targetId: next.id };
      const root = leading && (await this.#logIn(leading, ROOT));
      await leading?.client.call(Maintenance.methods.moveLeader, move, root);
      return false;
    });
  }

  async disable(): Promise<void> {
    const [first] = this.#members;
    assert.ok(first !== undefined);
    await first.client.call(methods.authDisable, {}, await this.#logIn(first, ROOT));
    for (const { client } of this.#members) {
      assert.ok((await client.get('alice/')) !== undefined);
    }
  }

  async #logIn(member: ClusterMember, user: typeof ROOT): Promise<GrpcCallOptions> {
    const { token } = await member.client.call(methods.authenticate, user);
    return { metadata: { token } };
  }

  /** Reads, writes, watches, and is refused what is not hers. */
  async #use(member: ClusterMember, alice: GrpcCallOptions): Promise<void> {
    const { client, name } = member;
    const key = Buffer.from('alice/');
    // A read that waits for nobody comes first: the token has to be known all the same.
    await this.#ask(member, () =>
      client.call(KV.methods.range, { key, serializable: true }, alice),
    );
    await client.put('alice/', name, alice);
    assert.equal((await client.get('alice/', alice))?.value.toString(), name);
    await assert.rejects(client.put('other', '1', alice), /permission denied/);
    await assert.rejects(client.get('other', alice), /permission denied/);
    const watch = client.watch({ key }, alice);
    await watch.waitFor('watch', ({ responses }) => responses.length > 0);
    watch.cancel();
    assert.equal(watch.responses[0]?.canceled, false, watch.responses[0]?.cancelReason);
  }

  /** Returns how many writes were refused. */
  async #writeMuch(member: ClusterMember, alice: GrpcCallOptions): Promise<number> {
    let refused = 0;
    for (let count = 0; count < WRITES; count++) {
      try {
        await member.client.put(`alice/${count}`, member.name, alice);
      } catch (error) {
        if (!isRefusal(error, /permission denied/) && !isRefusal(error, OLD)) throw error;
        refused++;
      }
    }
    return refused;
  }

  /**
   * Has a member do what it must do. One that has not heard yet of what others have changed may say that its
   * revision is old, and clients ask again; of etcd's members it may know neither the token nor the right.
   */
  async #ask<T>(member: ClusterMember, request: (client: EtcdClient) => Promise<T>): Promise<T> {
    const behind =
      member.program === this.#patient ? OLD : /old|invalid auth token|permission denied/;
    for (let retry = 0; ; retry++) {
      try {
        return await request(member.client);
      } catch (error) {
        if (!isRefusal(error, behind) || retry === RETRIES) {
          throw new Error(`${member.name} answers ${error}`, { cause: error });
        }
        await delay(RETRY_MS);
      }
    }
  }

  async #assertAllRefuse(key: string, options: GrpcCallOptions, reason: RegExp): Promise<void> {
    for (const { client, name } of this.#members) {
      const error: unknown = await client.put(key, name, options).catch((failure) => failure);
      const isRefused = isRefusal(error, reason) || isRefusal(error, OLD);
      assert.ok(isRefused, `${name} answers ${error}, not ${reason}`);
    }
  }
}

function isRefusal(error: unknown, reason: RegExp): boolean {
  return error instanceof GrpcError && reason.test(error.details);
}
