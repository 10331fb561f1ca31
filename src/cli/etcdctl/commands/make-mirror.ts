import { bytesOfText } from '../../../base/byte-text.js';
import { prefixEnd } from '../../../base/prefix-end.js';
import {
  KV,
  RangeRequest_SortOrder,
  type RequestOp,
  type WatchResponse,
} from '../../../proto/generated/etcdserverpb.js';
import { Event_EventType } from '../../../proto/generated/mvccpb.js';
import type { Init } from '../../../proto/wire.js';
import { onlyArgument } from '../../framework/command.js';
import { badArguments, CommandError, EXIT } from '../../framework/exit.js';
import {
  booleanOption,
  integerOption,
  textOption,
  unsignedOption,
} from '../../framework/options.js';
import { ProgressBar } from '../../framework/progress-bar.js';
import type { Command, Invocation } from '../command.js';
import type { Connection } from '../connection.js';
import type { Session } from '../session.js';
import { tlsSettings } from '../tls.js';
import { WatchStream } from '../watch-stream.js';

/** Keys per read. */
const PAGE_KEYS = 1000;
const REPORT_INTERVAL_MS = 30_000;
const COMPACTED = 'etcdserver: mvcc: required revision has been compacted';

/** Copies keys and then their changes. Keys keep their names except for the prefix. */
class Mirror {
  readonly #source: Connection;
  readonly #target: Connection;
  readonly #prefix: Buffer;
  readonly #targetPrefix: Buffer;
  readonly #maxTxnOps: number;
  /** Number of copied keys and changes. */
  total = 0;

  constructor(
    source: Connection,
    target: Connection,
    options: { readonly prefix: string; readonly targetPrefix: string; readonly maxTxnOps: number },
  ) {
    this.#source = source;
    this.#target = target;
    this.#prefix = bytesOfText(options.prefix);
    this.#targetPrefix = bytesOfText(options.targetPrefix);
    this.#maxTxnOps = options.maxTxnOps;
  }

  /**
   * Copies all existing keys; returns the revision at which they were read. `onPage` is called with the
   * number of keys.
   */
  async copyAll(onPage: (copiedKeys: number, allKeys: number) => void): Promise<number> {
    const isAll = this.#prefix.length === 0;
    const probe = { key: isAll ? Buffer.from('foo') : this.#prefix };
    const { header } = await this.#source.unary(KV.methods.range, probe);
    const revision = header?.revision ?? 0;
    const rangeEnd = prefixEnd(this.#prefix);
    let key = isAll ? Buffer.from([0]) : this.#prefix;
    for (;;) {
      const sort = { sortOrder: RangeRequest_SortOrder.ASCEND };
      const request = { key, rangeEnd, revision, limit: PAGE_KEYS, ...sort };
      const { kvs, more, count } = await this.#source.unary(KV.methods.range, request);
      const allKeys = this.total + count;
      for (const { key: name, value } of kvs) {
        await this.#target.unary(KV.methods.put, { key: this.#rename(name), value });
        this.total++;
      }
      onPage(this.total, allKeys);
      const last = kvs.at(-1);
      if (!more || last === undefined) return revision;
      key = Buffer.concat([last.key, Buffer.from([0])]);
    }
  }

  /** Copies all changes from a revision on, one revision at a time, without end. */
  async follow(startRevision: number): Promise<never> {
    const range =
      this.#prefix.length === 0
        ? { key: Buffer.from([0]), rangeEnd: Buffer.from([0]) }
        : { key: this.#prefix, rangeEnd: prefixEnd(this.#prefix) };
    const stream = new WatchStream(this.#source);
    const copyEvents = (response: WatchResponse): Promise<void> => this.#copyEvents(response);
    let hasFailed = false;
    const reason = await new Promise<string>((resolve, reject) => {
      const listener = {
        async onResponse(response: WatchResponse) {
          // After a revision that could not be copied, later ones must not be.
          if (hasFailed) return;
          try {
            await copyEvents(response);
          } catch (error) {
            hasFailed = true;
            reject(error);
          }
        },
      };
      stream.watch({ ...range, startRevision }, listener).then(resolve, reject);
    });
    throw new CommandError(EXIT.error, reason || 'the watch was canceled');
  }

  async #copyEvents({ compactRevision, events }: WatchResponse): Promise<void> {
    if (compactRevision !== 0) throw new CommandError(EXIT.error, COMPACTED);
    let operations: Init<RequestOp>[] = [];
    let revision = 0;
    const commit = async (): Promise<void> => {
      if (operations.length > 0) await this.#target.unary(KV.methods.txn, { success: operations });
      operations = [];
    };
    for (const { type, kv } of events) {
      if (kv === undefined) continue;
      if (kv.modRevision > revision || operations.length >= this.#maxTxnOps) await commit();
      revision = kv.modRevision;
      const key = this.#rename(kv.key);
      operations.push(
        type === Event_EventType.DELETE
          ? { requestDeleteRange: { key } }
          : { requestPut: { key, value: kv.value } },
      );
      this.total++;
    }
    await commit();
  }

  #rename(key: Buffer): Buffer {
    return Buffer.concat([this.#targetPrefix, key.subarray(this.#prefix.length)]);
  }
}

function targetPrefix({ options }: Invocation): string {
  const isRoot = options.boolean('no-dest-prefix');
  const given = options.text('dest-prefix');
  if (isRoot && given !== '') {
    const flags = '`--dest-prefix` and `--no-dest-prefix`';
    throw badArguments(`${flags} cannot be set at the same time, choose one`);
  }
  // With --rev, etcd's etcdctl removes the prefix here, which it does not do without: that is an oversight.
  return isRoot ? '' : given || options.text('prefix');
}

async function runMakeMirror(session: Session, invocation: Invocation): Promise<void> {
  const { options } = invocation;
  const destination = onlyArgument(invocation, 'make-mirror takes one destination argument');
  const prefixes = { prefix: options.text('prefix'), targetPrefix: targetPrefix(invocation) };
  await session.prepare();
  const target = await session.connectTo({
    endpoints: [destination],
    tls: tlsSettings({
      certFile: options.text('dest-cert'),
      keyFile: options.text('dest-key'),
      caFile: options.text('dest-cacert'),
      insecureTransport: options.boolean('dest-insecure-transport'),
      insecureSkipVerify: false,
      serverName: '',
    }),
    user: options.text('dest-user'),
    password: options.text('dest-password'),
    prompt: 'Destination Password: ',
  });
  const source = await session.connect();
  const maxTxnOps = options.integer('max-txn-ops');
  const mirror = new Mirror(source, target, { ...prefixes, maxTxnOps });
  const report = (): void => session.terminal.write(`${mirror.total}\n`);
  setInterval(report, REPORT_INTERVAL_MS).unref();
  const given = options.integer('rev');
  // If a start revision is given, the existing keys are not copied.
  const copyAll = async (): Promise<number> => {
    using progress = new ProgressBar(session.terminal, 'Copying the keys');
    return await mirror.copyAll((copiedKeys, allKeys) => progress.show(copiedKeys, allKeys));
  };
  const startRevision = given > 1 ? given : (await copyAll()) + 1;
  if (session.terminal.showsProgress) {
    session.terminal.writeError('Following the changes until Ctrl-C\n');
  }
  await mirror.follow(startRevision);
}

export const makeMirror: Command = {
  usage: 'make-mirror [options] <destination>',
  summary: 'Copies keys to another cluster, and then all changes',
  options: [
    textOption('prefix', '', 'keys to copy'),
    integerOption('rev', 'copy only changes, from this revision on'),
    unsignedOption('max-txn-ops', '128', 'maximum number of changes per transaction'),
    textOption('dest-prefix', '', 'prefix at the destination'),
    booleanOption('no-dest-prefix', 'remove the prefix at the destination'),
    textOption('dest-cert', '', 'client certificate file for the destination'),
    textOption('dest-key', '', 'client key file for the destination'),
    textOption('dest-cacert', '', 'file of CAs trusted for the destination'),
    {
      ...booleanOption('dest-insecure-transport', 'connect to the destination without TLS'),
      defaultText: 'true',
    },
    textOption('dest-user', '', 'user name, or name:password, at the destination'),
    textOption('dest-password', '', 'password at the destination'),
  ],
  run: runMakeMirror,
};
