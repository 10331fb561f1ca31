/** What `undo` and `import` share: the options of a plan, and its output. */
import { sleep, systemClock } from '../../base/clock.js';
import { asError } from '../../base/errors.js';
import { formatDuration, parseDurationNanoseconds } from '../../base/go/duration.js';
import { inflatedSizeOf } from '../../kubernetes/index.js';
import { groupDigits, showKey } from '../etcdctl/output/columns.js';
import { formatBytes } from '../etcdctl/output/rows.js';
import { shortDifference } from '../etcdctl/value-text.js';
import { UsageError } from '../framework/arguments.js';
import { CommandError, EXIT } from '../framework/exit.js';
import {
  booleanOption,
  integerOption,
  type OptionValues,
  textOption,
} from '../framework/options.js';
import { ProgressBar } from '../framework/progress-bar.js';
import type { Terminal } from '../framework/terminal.js';
import { type Applied, applyPlan, missingObjects } from './apply.js';
import { type Cluster, PresentState } from './cluster.js';
import type { CheckOptions } from './object-checks.js';
import { type EndedLeases, Plan } from './plan.js';
import { type Source, tempDirectoryOf } from './source.js';
import { FileSpool } from './spool.js';
import { type Explain, keysText, Tally } from './tally.js';

export const PLAN_OPTIONS = [
  booleanOption('dry-run', 'only show what would change'),
  booleanOption('list', 'name every key, not only the first ones'),
  integerOption(
    'unchanged-since',
    'leave keys alone that have changed after this revision; by default the newest',
  ),
  textOption(
    'ended-leases',
    'skip',
    'for keys whose lease has ended: skip, permanent, or a time like 10m to grant it again',
  ),
  booleanOption(
    'allow-other-encodings',
    'also write objects of Kubernetes that the API server may be unable to decode',
  ),
];

/** What differs between `undo` and `import`. */
interface Origin {
  readonly scope: CheckOptions;
  /** See {@link Source.sameMomentFlag}. */
  readonly source?: Pick<Source, 'sameMomentFlag'>;
  /** The default of `--unchanged-since`. */
  readonly until?: number | undefined;
  /** The revision at which what was going on at `since` has ended, if that is later. */
  endAfter?(cluster: Cluster, since: number): Promise<number | undefined>;
}

const UNSEEN_DELETIONS =
  'warning: the history after --until is compacted, or that of etcd. So a key comes back even if it was written and deleted again later\n';

/** Kubernetes' controllers usually answer a write within this time. */
const CONTROLLERS_MS = 3000;
/** Converting so much to YAML takes about a second. */
const MAX_PREVIEW_BYTES = 1024 * 1024;
const MAX_TTL_SECONDS = 9_000_000_000;
/** Without a terminal, progress is a line for so many keys. */
const KEYS_PER_LINE = 50_000;

/** A bar on a terminal, and otherwise a line from time to time. A total of 0 is unknown. */
export async function withProgress<T>(
  terminal: Terminal,
  title: string,
  total: number,
  work: (onProgress: (done: number) => void) => Promise<T>,
): Promise<T> {
  using bar = new ProgressBar(terminal, title);
  let told = 0;
  return await work((done) => {
    if (terminal.showsProgress && total > 0) bar.show(done, total);
    else if (done >= told + KEYS_PER_LINE) {
      told += KEYS_PER_LINE;
      const amount = total > 0 ? `${groupDigits(told)} of ${keysText(total)}` : keysText(told);
      terminal.writeError(`${title}: ${amount}\n`);
    }
  });
}

export class PlanRun {
  readonly #options: OptionValues;
  readonly #terminal: Terminal;
  readonly #endedLeases: EndedLeases;
  readonly #origin: Origin;

  /** @throws UsageError */
  constructor(options: OptionValues, terminal: Terminal, origin: Origin) {
    this.#origin = origin;
    this.#options = options;
    this.#terminal = terminal;
    this.#endedLeases = parseEndedLeases(options.text('ended-leases'));
    if (options.isGiven('unchanged-since') && options.integer('unchanged-since') < 1) {
      throw new UsageError('--unchanged-since must be 1 or more');
    }
  }

  get #sameMomentFlag(): string {
    return this.#origin.source?.sameMomentFlag ?? '';
  }

  /** Gives `work` an empty plan for a cluster whose newest revision is `newest`. */
  async withPlan(
    cluster: Cluster,
    newest: number,
    work: (plan: Plan) => Promise<void>,
  ): Promise<void> {
    const given = this.#options.integer('unchanged-since') || (this.#origin.until ?? newest);
    if (given > newest) throw new Error(`the cluster is only at revision ${newest}`);
    const end = given < newest ? await this.#origin.endAfter?.(cluster, given) : undefined;
    const since = Math.min(end ?? given, newest);
    const spool = new FileSpool(tempDirectoryOf(this.#options));
    const allowsOtherEncodings = this.#options.boolean('allow-other-encodings');
    const options = {
      ...this.#origin.scope,
      since,
      endedLeases: this.#endedLeases,
      allowsOtherEncodings,
      onLongRead: () => this.#terminal.writeError('Reading all objects to check their owners\n'),
    };
    await work(new Plan(new PresentState(cluster, newest), options, spool)).finally(() =>
      spool.close(),
    );
  }

  /** Only a preview shows values: the output of a run that writes often ends up in a log. */
  async show(plan: Plan, isPreview: boolean): Promise<void> {
    const { keys, leased, summary } = plan;
    const explain = isPreview ? valuePreview() : undefined;
    this.#terminal.write(summary.describeKinds());
    if (this.#options.boolean('list')) {
      for await (const { action, key } of plan.changes()) {
        this.#terminal.write(`${action.padEnd(8)}${showKey(key)}\n`);
      }
    }
    const line = (count: number, what: string): string =>
      count === 0 ? '' : `${keysText(count)} ${what}\n`;
    const instead =
      typeof this.#endedLeases === 'number'
        ? `with an ended lease, which is granted again for ${formatDuration(this.#endedLeases * 1000)}`
        : 'to become permanent, because the lease has ended';
    const parts = [
      summary.describe(explain),
      line(leased.alive, 'to return to a lease that still lives, and to end with it'),
      line(leased.ended, instead),
      keys.ended.describe('left out, because the lease has ended (see --ended-leases)'),
      keys.changed.describe('changed meanwhile, and left alone (see --unchanged-since)'),
      keys.newer.describe('created later, and kept (see --delete-newer)'),
      keys.running.describe(
        "kept as Kubernetes' controllers have them (to take one back, undo its key alone)",
      ),
      summary.describeEvents(explain),
      line(keys.same.count, 'already right'),
      this.#origin.until !== undefined && plan.present.mayMissDeletions && keys.create.count > 0
        ? UNSEEN_DELETIONS
        : '',
      plan.objects.describe(),
      plan.writes + keys.unsafe.count === 0
        ? `Nothing ${keys.spared.count > 0 ? 'else ' : ''}to change.\n`
        : '',
    ];
    this.#terminal.write(parts.join(''));
  }

  confirmation({ options }: Plan): string {
    return `Nothing was changed. To do this, add: ${this.#sameMomentFlag}--yes --unchanged-since=${options.since}`;
  }

  /** @throws CommandError if the cluster refuses a key, or an object is left out or does not stay */
  async apply(plan: Plan): Promise<void> {
    const missing = plan.writes > 0 ? await this.#write(plan) : 0;
    const { count } = plan.keys.unsafe;
    const failures = [
      count > 0 &&
        `${keysText(count)} left out, which the API server may be unable to read: see the warning above`,
      missing > 0 && `${keysText(missing)} did not stay: see the list above`,
    ].filter(Boolean);
    if (failures.length > 0) throw new CommandError(EXIT.error, failures.join('. '));
  }

  /** Returns the number of objects that did not stay. */
  async #write(plan: Plan): Promise<number> {
    const terminal = this.#terminal;
    const again = `run the command again with ${this.#sameMomentFlag}--unchanged-since=${plan.options.since}`;
    terminal.writeError(`Writing. If this is interrupted, ${again}\n`);
    const keys = await withProgress(terminal, 'Writing', plan.writes, (onProgress) =>
      applyPlan(plan, onProgress),
    ).catch((error: unknown) => {
      const advice = `Some keys may have been written. For the rest, ${again}`;
      throw new CommandError(EXIT.error, `${asError(error).message}\n${advice}`);
    });
    const missing =
      plan.order.hasObjects && keys.tooLarge.count === 0
        ? await this.#lookAgain(plan, keys)
        : new Tally();
    const parts = [
      keys.changed.describe('changed meanwhile, and left alone'),
      keys.ended.describe('left out, because the lease has ended meanwhile'),
      keys.tooLarge.describe('too large for a transaction'),
      missing.describe('deleted again, or recreated by a controller'),
    ];
    terminal.write(parts.join(''));
    if (missing.first !== undefined) {
      const { revision } = await plan.present.cluster.head(missing.first);
      terminal.write(
        `note: if an owner counted as missing, restart kube-controller-manager, and preview once more with ${this.#sameMomentFlag}--unchanged-since=${revision}. ` +
          'That also takes back the writes made since, so read its list\n',
      );
    }
    if (plan.order.stopsDeletion) {
      terminal.write(
        'note: if the namespace was terminating, its controller may delete once more. Check in a minute, without --yes and --unchanged-since\n',
      );
    }
    const done = groupDigits(keys.done.count - missing.count);
    const spared = plan.keys.spared.count;
    const sentences = [
      `Done: ${done} of ${keysText(plan.writes + plan.keys.unsafe.count)}.`,
      spared > 0 && `${groupDigits(spared)} more left alone: see the warning above.`,
      missing.count > 0 && `${keysText(missing.count)} did not stay.`,
    ];
    terminal.write(`${sentences.filter(Boolean).join(' ')}\n`);
    if (keys.tooLarge.count > 0) {
      const advice = `raise --max-request-bytes on the members and here, and ${again}`;
      throw new CommandError(EXIT.error, `${keysText(keys.tooLarge.count)} not written: ${advice}`);
    }
    return missing.count;
  }

  async #lookAgain(plan: Plan, applied: Applied): Promise<Tally> {
    this.#terminal.writeError('Checking that the objects still exist\n');
    await sleep(systemClock, CONTROLLERS_MS);
    return missingObjects(plan, applied);
  }
}

/** Shows the differences of values, and only their sizes once it has read {@link MAX_PREVIEW_BYTES}. */
function valuePreview(): Explain {
  let leftBytes = MAX_PREVIEW_BYTES;
  return ([current, wanted], key) => {
    const sizesBytes = [current, wanted].flatMap((value) => (value ? inflatedSizeOf(value) : []));
    const totalBytes = sizesBytes.reduce((sum, size) => sum + size, 0);
    if (totalBytes > leftBytes)
      return [`(too large to show: ${sizesBytes.map(formatBytes).join(', then ')})`];
    leftBytes -= totalBytes;
    return shortDifference(current, wanted, key);
  };
}

function parseEndedLeases(text: string): EndedLeases {
  if (text === 'skip' || text === 'permanent') return text;
  try {
    const seconds = Math.ceil(Number(parseDurationNanoseconds(text)) / 1e9);
    if (seconds > 0 && seconds <= MAX_TTL_SECONDS) return seconds;
  } catch {
    // Explained below.
  }
  throw new UsageError(
    `--ended-leases takes skip, permanent or a time like 10m, not ${JSON.stringify(text)}`,
  );
}
