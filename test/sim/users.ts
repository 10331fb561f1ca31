import { Permission_Type as PermissionType } from '../../src/proto/generated/authpb.js';
import { Auth } from '../../src/proto/generated/etcdserverpb.js';
import type { Dice } from '../support/dice.js';
import { SimClient } from './client.js';
import type { SimMachine } from './member.js';
import type { Scheduler } from './scheduler.js';

const { methods } = Auth;
const USER = 'user';
const ROLE = 'group';
const OPTIONS = { noPassword: true };
const LONGEST_PAUSE_MS = 200;

/** Has somebody put something at a machine, as the client that is given. */
export type PutAs = (machine: SimMachine, client: SimClient) => Promise<unknown>;

/**
 * An administrator who has members ask for users, and a user who writes to some keys. Now and then the role that allows
 * that is taken from him, and given again: all members have to refuse the same writes.
 */
export class Users {
  readonly #machines: () => readonly SimMachine[];
  readonly #put: PutAs;
  readonly #dice: Dice;
  readonly #scheduler: Scheduler;
  readonly #running: Promise<void>;
  #isStopped = false;

  constructor(machines: () => readonly SimMachine[], put: PutAs, dice: Dice, scheduler: Scheduler) {
    this.#machines = machines;
    this.#put = put;
    this.#dice = dice;
    this.#scheduler = scheduler;
    this.#running = this.#run();
  }

  /** Resolves when nothing that was asked for is under way any more. */
  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#running;
  }

  async #run(): Promise<void> {
    const range = { key: Buffer.from('group/'), rangeEnd: Buffer.from('group0') };
    const perm = { ...range, permType: PermissionType.READWRITE };
    // Each is repeated until it has been done, whoever answers.
    await this.#insist((root) => root.call(methods.userAdd, { name: 'root', options: OPTIONS }));
    await this.#insist((root) => root.call(methods.roleAdd, { name: 'root' }));
    await this.#insist((root) => root.call(methods.userGrantRole, { user: 'root', role: 'root' }));
    await this.#insist((root) => root.call(methods.userAdd, { name: USER, options: OPTIONS }));
    await this.#insist((root) => root.call(methods.roleAdd, { name: ROLE }));
    await this.#insist((root) => root.call(methods.roleGrantPermission, { name: ROLE, perm }));
    await this.#insist((root) => root.call(methods.userGrantRole, { user: USER, role: ROLE }));
    await this.#insist((root) => root.call(methods.authEnable, {}));
    while (!this.#isStopped) {
      await this.#scheduler.sleep(this.#dice.below(LONGEST_PAUSE_MS));
      const machine = this.#dice.pick(this.#machines());
      if (machine === undefined) continue;
      const root = new SimClient(machine, this.#scheduler);
      const change = { name: USER, role: ROLE };
      if (this.#dice.chance(5)) await root.call(methods.userRevokeRole, change).catch(() => {});
      else if (this.#dice.chance(10)) {
        await root.call(methods.userGrantRole, { user: USER, role: ROLE }).catch(() => {});
      } else await this.#put(machine, new SimClient(machine, this.#scheduler, USER));
    }
  }

  async #insist(change: (root: SimClient) => Promise<unknown>): Promise<void> {
    while (!this.#isStopped) {
      const machine = this.#dice.pick(this.#machines());
      if (machine === undefined) return;
      const isDone = await change(new SimClient(machine, this.#scheduler)).then(
        () => true,
        (error: unknown) => /already exist|already granted/.test(String(error)),
      );
      if (isDone) return;
      await this.#scheduler.sleep(LONGEST_PAUSE_MS);
    }
  }
}
