import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { runEtcdctl } from '../../../src/cli/etcdctl.js';
import { KVORUM } from '../../../src/cli/kvorum-commands.js';
import { connect } from '../../backup/saved.js';
import type { Cleanup } from '../../support/cleanup.js';
import { type MemberOptions, startMember } from '../../support/member.js';

type Line = string | readonly string[];

/** A member, a client of it, and `kvorum` pointed at it, which runs in this process. */
export async function startStore(cleanup: Cleanup, options: MemberOptions = {}) {
  const member = await startMember(cleanup, options);
  const client = connect(cleanup, member);
  async function run(line: Line, input = '', onError = (_text: string): unknown => undefined) {
    const result = { stdout: '', stderr: '' };
    const write = (bytes: Uint8Array | string) => {
      result.stdout += Buffer.from(bytes).toString();
    };
    const terminal = {
      stdin: Readable.from([Buffer.from(input)]),
      write,
      writeOrDrop: write,
      writeError: (text: string) => {
        result.stderr += text;
        onError(text);
      },
      environment: {
        ETCDCTL_ENDPOINTS: member.clientUrl,
        ETCDCTL_COMMAND_TIMEOUT: '60s',
        ETCDCTL_DIAL_TIMEOUT: '60s',
      },
      showsProgress: false,
      onInterrupt: () => () => {},
    };
    const exitCode = await runEtcdctl(
      typeof line === 'string' ? line.split(' ') : line,
      terminal,
      KVORUM,
    );
    return { ...result, exitCode };
  }
  return {
    member,
    client,
    run,
    async kvorum(line: Line, input = '') {
      const { exitCode, stdout, stderr } = await run(line, input);
      assert.equal(exitCode, 0, stdout + stderr);
      return stdout;
    },
    async refuses(line: Line, message: RegExp, input = '') {
      const { exitCode, stderr } = await run(line, input);
      assert.match(stderr, message);
      assert.notEqual(exitCode, 0);
    },
    /** Returns the revision of the last write. */
    async put(pairs: Record<string, string>) {
      const puts = Object.entries(pairs).map(([key, value]) => client.put(key, value));
      return Math.max(...(await Promise.all(puts)));
    },
    async content(prefix: string) {
      const { kvs } = await client.range(prefix);
      return Object.fromEntries(kvs.map(({ key, value }) => [`${key}`, `${value}`]));
    },
    revision: async () => (await client.range('none')).header?.revision ?? 0,
  };
}

export type Store = Awaited<ReturnType<typeof startStore>>;

export const numbered = (prefix: string, count: number, value: string): Record<string, string> =>
  Object.fromEntries(Array.from({ length: count }, (_, index) => [`${prefix}${index}`, value]));
