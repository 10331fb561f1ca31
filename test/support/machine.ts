import assert from 'node:assert/strict';
import { Member, type MemberOptions } from './member.js';
import { freePorts } from './ports.js';
import type { Program } from './programs.js';

export type Place = Required<
  Pick<MemberOptions, 'name' | 'dataDirectory' | 'clientPort' | 'peerPort'>
>;

export async function freePlace(name: string, dataDirectory: string): Promise<Place> {
  const [clientPort = 0, peerPort = 0] = await freePorts(2);
  return { name, dataDirectory, clientPort, peerPort };
}

export const initialClusterFlag = (machines: readonly Machine[]): string =>
  `--initial-cluster=${machines.map(({ name, peerUrl }) => `${name}=${peerUrl}`)}`;

/** The program, which ends with this process. A member that outlives its suite would keep its disk mounted. */
export function endingWithSuite({ command, leadingArguments, label }: Program): Program {
  return {
    command: 'setpriv',
    leadingArguments: ['--pdeathsig=KILL', command, ...leadingArguments],
    label,
  };
}

/** A member's name, addresses and directory, which stay while its programs and flags change. */
export class Machine {
  readonly name: string;
  readonly dataDirectory: string;
  readonly clientAddress: string;
  readonly clientUrl: string;
  readonly peerUrl: string;
  /** The latest run. Before the first one, a member that was never started. */
  member: Member;
  readonly #place: Place;

  constructor(place: Place) {
    this.#place = place;
    this.member = new Member(place);
    this.name = place.name;
    this.dataDirectory = place.dataDirectory;
    this.clientAddress = this.member.clientAddress;
    this.clientUrl = this.member.clientUrl;
    this.peerUrl = this.member.peerUrl;
  }

  /** Starts a new process. Resolves when it serves. */
  run(options: MemberOptions): Promise<void> {
    this.member = new Member({ ...this.#place, ...options });
    return this.member.start();
  }

  async stop(): Promise<void> {
    assert.notEqual((await this.member.stop()).signal, 'SIGKILL', `${this.name} did not stop`);
  }

  async kill(): Promise<void> {
    await this.member.kill();
  }
}
