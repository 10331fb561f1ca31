/** Every combination of facts against a table, in which the first row that fits gives the plan. */
import assert from 'node:assert/strict';
import test from 'node:test';
import type {
  DirectoryFacts,
  MoveAnswer,
  PeerFacts,
  StartFlags,
  StartProgress,
  Surroundings,
} from '../../src/start/facts.js';
import { PLAN_KINDS, planStart, type StartPlan } from '../../src/start/plan.js';

type Case = Record<string, string>;
interface Changes {
  flags?: Partial<StartFlags>;
  around?: Partial<Surroundings>;
  progress?: Partial<StartProgress>;
}

function plan(directory: object, { flags, around, progress }: Changes = {}): StartPlan {
  return planStart(
    directory as DirectoryFacts,
    {
      name: 'b',
      initialNames: ['a', 'b', 'c'],
      isExisting: false,
      autoReplace: false,
      isNumbered: false,
      hasRestoreUrl: false,
      hasBackupUrl: false,
      hasRootPassword: false,
      hasWalDir: false,
      isForced: false,
      isRestart: false,
      ...flags,
    },
    {
      peers: [],
      backup: 'none',
      backupProblem: '',
      allowsEmpty: true,
      witnessed: [],
      isReplaceable: false,
      clusterWithout: '',
      hasSeenBootstrap: false,
      ...around,
    },
    { origin: '', failures: {}, repairs: 0, waits: 0, hasConverted: false, ...progress },
  );
}

/** From `stage` or `stage:origin`; none for `-`. */
function peer(name: string, answer = '-', namedBy = 'flags'): PeerFacts[] {
  const [stage, origin = ''] = answer.split(':');
  return answer === '-'
    ? []
    : [{ name, peerUrls: [], namedBy, stage, origin, problem: '' } as PeerFacts];
}

const planned = new Set<string>();

/** A row is `fact=value|value … → plan`. Each combination must fit a row, and each row be used. */
function check(facts: Case, table: string, decide: (given: Case) => StartPlan): void {
  let cases: Case[] = [{}];
  for (const [fact, values] of Object.entries(facts)) {
    cases = cases.flatMap((given) =>
      values.split(' ').map((value) => ({ ...given, [fact]: value })),
    );
  }
  const rows = table.trim().split('\n');
  const unused = new Set(rows);
  for (const given of cases) {
    const fits = ([, fact = '', values = '']: string[]) =>
      values.split('|').includes(given[fact] ?? assert.fail(fact));
    const row = rows.find((some) => [...some.matchAll(/(\w+)=(\S+)/g)].every(fits)) ?? '';
    const { kind, reason } = decide(given);
    assert.equal(kind, row.split('→ ')[1], `${JSON.stringify(given)}: ${reason}`);
    unused.delete(row);
    planned.add(kind);
  }
  assert.deepEqual([...unused], []);
}

const EITHER = 'no yes';

test('a directory that cannot be opened as it is', () => {
  check(
    {
      kind: 'etcd standby unfinished locked broken-log',
      replace: EITHER,
      quorum: EITHER,
      walDir: EITHER,
      initialNames: 'b ab ac',
    },
    `kind=etcd                                                    → take-over
     kind=broken-log replace=yes quorum=yes walDir=no initialNames=ab → set-aside
                                                                  → refuse`,
    ({ kind, replace, quorum, walDir, initialNames = '' }) =>
      plan(
        { kind, problem: '' },
        {
          flags: {
            autoReplace: replace === 'yes',
            hasWalDir: walDir === 'yes',
            initialNames: [...initialNames],
          },
          around: { isReplaceable: quorum === 'yes' },
        },
      ),
  );
});

test('a member with data', () => {
  check(
    {
      flag: 'none current outdated',
      forced: EITHER,
      restart: EITHER,
      cluster: EITHER,
      voter: EITHER,
      alive: '0/0 0/1 1/1 0/2 1/2 2/2 1/3 2/3 1/4 2/4 3/4',
    },
    `restart=yes                     → restart
     flag=none|outdated forced=no   → restart
     flag=none|outdated cluster=no  → restart
     alive=0/0|0/1|0/2|1/3|1/4       → force
     alive=1/2|2/4 voter=no          → force
     forced=yes                      → refuse
                                     → restart`,
    ({ flag, forced, restart, cluster, voter, alive = '' }) => {
      const [running = 0, length = 0] = alive.split('/').map(Number);
      const peers = Array.from({ length }, (_, i) =>
        peer(`m${i}`, i < running ? 'running' : 'silent', 'log'),
      ).flat();
      return plan(
        {
          kind: 'whole',
          forceOnce: flag,
          hasCluster: cluster === 'yes',
          isVoter: voter === 'yes',
        },
        {
          flags: { isForced: forced === 'yes', isRestart: restart === 'yes' },
          around: { peers },
        },
      );
    },
  );
});

test('a start with settings to force that were refused before', () => {
  check(
    {
      refusal: 'beside-quorum behind overtaken',
      forced: EITHER,
      others: 'running refusing unreachable',
      waits: '0 6 7',
    },
    `others=running forced=yes           → refuse
     others=running                      → restart
     refusal=overtaken forced=no         → restart
     refusal=overtaken                   → wait
     refusal=behind others=unreachable   → wait
     waits=7                             → force
                                         → wait`,
    ({ refusal, forced, others, waits }) => {
      const isUnreachable = others === 'unreachable';
      const [other] = peer('a', others === 'running' ? 'running' : 'silent', 'log') as [PeerFacts];
      const reachableSurveys = isUnreachable ? 0 : Number(waits) + 1;
      const forceOnce = forced === 'yes' ? 'none' : 'current';
      return plan(
        { kind: 'whole', forceOnce, hasCluster: true, isVoter: true, forceRefusal: refusal },
        {
          flags: { isForced: forced === 'yes' },
          around: { peers: [{ ...other, isUnreachable }], reachableSurveys },
          progress: { waits: Number(waits) },
        },
      );
    },
  );
});

test('a member that its cluster has left behind', () => {
  check(
    { mark: '- removed outdated', flag: 'none current', successor: EITHER },
    `flag=current successor=no → force
     mark=-                     → restart
                                → refuse`,
    ({ mark, flag, successor }) => {
      const [other] = peer('a', 'silent', 'log') as [PeerFacts];
      const marks = {
        isRemoved: mark === 'removed',
        outdatedBy: mark === 'outdated' ? 'why' : undefined,
      };
      return plan(
        { kind: 'whole', forceOnce: flag, hasCluster: true, isVoter: true, ...marks },
        { around: { peers: [{ ...other, hasTakenOver: successor === 'yes' }] } },
      );
    },
  );
});

test('a numbered member', () => {
  check(
    {
      kind: 'whole blank',
      initialNames: 'a abc',
      removed: EITHER,
      without: '- as-new older',
      walDir: EITHER,
    },
    `kind=whole removed=no without=- → restart
     initialNames=a                      → refuse
     kind=blank                      → offer-empty
     without=-|older                 → wait
     walDir=yes                      → refuse
                                     → set-aside`,
    ({ kind, initialNames = '', removed, without = '', walDir }) =>
      plan(
        { kind, forceOnce: 'none', isRemoved: removed === 'yes' },
        {
          flags: {
            isNumbered: true,
            autoReplace: true,
            initialNames: [...initialNames],
            hasWalDir: walDir === 'yes',
          },
          around: { clusterWithout: without.replace(/^-/, '') as Surroundings['clusterWithout'] },
        },
      ),
  );
});

test('a member with a damaged store', () => {
  const attempt = 'untried failed hopeless';
  check(
    {
      history: 'short complete partial',
      log: attempt,
      peer: `- ${attempt}`,
      backup: `- ${attempt}`,
      forced: EITHER,
      restart: EITHER,
      repairs: '0 2 3',
    },
    `repairs=3                    → refuse
     history=short log=untried    → repair-from-log
     peer=untried                 → repair-from-peer
     history=complete log=untried → repair-from-log
     backup=untried               → repair-from-backup
     forced=yes restart=no        → refuse
     peer=failed                  → wait
                                  → refuse`,
    (given) => {
      const failures = ['log', 'peer', 'backup']
        .filter((way) => given[way] === 'failed' || given[way] === 'hopeless')
        .map((way) => [`repair-from-${way}`, { text: '', isFinal: given[way] === 'hopeless' }]);
      const made = plan(
        { kind: 'damaged', problem: '', wal: given.history, hasOthers: given.peer !== '-' },
        {
          flags: {
            hasBackupUrl: given.backup !== '-',
            isForced: given.forced === 'yes',
            isRestart: given.restart === 'yes',
          },
          progress: { failures: Object.fromEntries(failures), repairs: Number(given.repairs) },
        },
      );
      if (!made.kind.startsWith('repair')) assert.ok(made.remedies?.includes('salvage'));
      return made;
    },
  );
});

/** `restore`: `optional` is a URL at which nothing is saved. `later`: a member that only the backup names. */
const WITHOUT_DATA = {
  existing: EITHER,
  replace: EITHER,
  restore: 'no optional yes',
  backup: 'none unreadable saved stuck',
  later: '- blank silent running',
  rejected: EITHER,
  prepared: '- empty x',
};

function planBlank(given: Case, name: string, initialNames: string[]): StartPlan {
  const { existing, replace, restore, backup, later, rejected, prepared = '', other } = given;
  const [otherName = ''] = initialNames.filter((each) => each !== name);
  return plan(
    { kind: 'blank', hasOtherBootstrap: given.begun === 'yes' },
    {
      flags: {
        name,
        initialNames,
        isExisting: existing === 'yes',
        autoReplace: replace === 'yes',
        hasRestoreUrl: restore !== 'no',
      },
      around: {
        peers: [...peer(otherName, other), ...peer('z', later, 'backup')],
        backup: (backup === 'stuck' ? 'saved' : backup) as Surroundings['backup'],
        backupProblem: backup === 'stuck' || backup === 'unreadable' ? 'no answer' : '',
        allowsEmpty: restore !== 'yes',
        witnessed: given.witnessed === 'yes' ? ['2a'] : [],
      },
      progress: {
        origin: prepared.replace('-', ''),
        failures: rejected === 'yes' ? { rejoin: { text: '', isFinal: false } } : {},
      },
    },
  );
}

test('a member without data whose flags name nobody else', () => {
  check(
    { ...WITHOUT_DATA, begun: EITHER, witnessed: EITHER },
    `existing=yes                       → join
     later=running rejected=no          → rejoin
     later=running                      → wait
     begun=yes                          → refuse
     later=silent                       → wait
     backup=stuck|unreadable            → wait
     later=- witnessed=yes              → wait
     restore=no backup=none             → found
     prepared=empty                     → found
     prepared=x                         → found-restored
     restore=yes                        → restore
                                        → offer-empty`,
    (given) => planBlank(given, 'a', ['a']),
  );
});

test('a member without data beside another initial member', () => {
  const other =
    'silent running blank prepared:empty prepared:x founded:empty founded:x founded:unknown';
  check(
    { ...WITHOUT_DATA, other, first: EITHER },
    `existing=yes replace=no                                          → join
     existing=yes rejected=no                                         → rejoin
     other=running rejected=no                                        → rejoin
     later=running rejected=no                                        → rejoin
     existing=yes                                                     → wait
     other=silent|running                                             → wait
     later=silent|running                                             → wait
     backup=stuck|unreadable                                          → wait
     replace=no restore=no backup=none                                → found
     prepared=empty other=prepared:empty|founded:empty                → found
     prepared=x other=prepared:x|founded:x                            → found-restored
     other=founded:empty restore=no|optional                          → offer-empty
     other=founded:x restore=optional|yes                             → restore
     other=founded:empty|founded:x|founded:unknown                    → wait
     first=yes prepared=- restore=yes                                 → restore
     first=yes prepared=-                                             → offer-empty
     first=no other=prepared:empty restore=no|optional                → offer-empty
     first=no other=prepared:x restore=optional|yes                   → restore
                                                                      → wait`,
    (given) => planBlank(given, given.first === 'yes' ? 'a' : 'b', ['a', 'b']),
  );
});

test('initial members with a root password or a snapshot file', () => {
  const origins = 'empty x closed_empty closed_x';
  check(
    { password: EITHER, file: 'no yes outdated', lead: origins, prepared: EITHER },
    `prepared=yes lead=closed_empty|closed_x  → found-closed
     prepared=yes lead=x                      → found-restored
     file=outdated                            → wait
     prepared=yes                             → found
     password=yes lead=empty|x                → wait
     password=no lead=closed_empty|closed_x   → wait
     file=no lead=empty|closed_empty          → offer-empty
     file=yes lead=x|closed_x                 → restore-snapshot
                                              → wait`,
    ({ password, file, lead = '', prepared }) => {
      const origin = lead.replace('_', ' ');
      const hasRestoreUrl = file !== 'no';
      const savedWrites = file === 'outdated' ? 'lost' : undefined;
      return plan(
        { kind: 'blank' },
        {
          flags: { autoReplace: true, hasRestoreUrl, hasRootPassword: password === 'yes' },
          around: {
            peers: peer('a', `prepared:${origin}`),
            allowsEmpty: !hasRestoreUrl,
            snapshotUrl: '',
            savedWrites,
          },
          progress: { origin: prepared === 'yes' ? origin : '' },
        },
      );
    },
  );
});

test('a member that sees its own data begins neither empty nor with older data', () => {
  check(
    {
      source: 'none backup file',
      saved: '- restored lost',
      beside: EITHER,
      others: 'none blank running',
    },
    `others=running                   → rejoin
     source=backup saved=-|restored   → restore
     source=file saved=-|restored     → restore-snapshot
     saved=- beside=no                → offer-empty
     others=none                      → refuse
                                      → wait`,
    ({ source, saved, beside, others }) => {
      const made = plan(
        { kind: 'blank' },
        {
          flags: {
            name: 'a',
            initialNames: others === 'none' ? ['a'] : ['a', 'b'],
            hasRestoreUrl: source !== 'none',
          },
          around: {
            peers: others === 'none' ? [] : peer('b', others),
            backup: 'saved',
            savedWrites: saved === '-' ? undefined : (saved as Surroundings['savedWrites']),
            unusedRestores: beside === 'yes' ? ['restored'] : [],
            allowsEmpty: source === 'none',
            snapshotUrl: source === 'file' ? 'file.db' : undefined,
          },
        },
      );
      if (['refuse', 'wait'].includes(made.kind)) assert.ok(made.remedies?.length);
      return made;
    },
  );
});

test('a member at another address', () => {
  const answers = 'same-list expects-us other-list silent old uncertified';
  check(
    {
      flag: 'none mistaken move',
      copy: EITHER,
      backup: 'none unconfirmed confirmed',
      own: 'other-list silent uncertified',
      unlisted: EITHER,
      a: answers,
      c: answers,
    },
    `flag=none copy=no       → restart
     flag=none|mistaken      → refuse
     backup=unconfirmed       → refuse
     own=uncertified          → wait
     a=expects-us             → move
     c=expects-us             → move
     unlisted=yes             → wait
     a=same-list c=same-list|silent → move
     a=silent c=same-list     → move
                              → wait`,
    ({ flag, copy, backup, own, unlisted, a, c }) => {
      const requiredBackupConfirmation = backup === 'confirmed' ? '' : 'keep-1';
      const address = { flag, requiredBackupConfirmation, known: [], advertised: [], members: [] };
      const answerOf = (word: string | undefined, index: number): MoveAnswer => ({
        name: '',
        peerUrls: [],
        isOwn: index === 0,
        isOld: word === 'old',
        reply:
          word === 'same-list' || word === 'expects-us' || word === 'other-list' ? word : 'silent',
        problem: '',
        lacksCertificate: word === 'uncertified',
      });
      const move = {
        answers: [own, a, c].map(answerOf),
        unlisted: unlisted === 'yes' ? ['d'] : [],
      };
      return plan(
        { kind: 'whole', forceOnce: 'none', address },
        {
          flags: { hasBackupUrl: backup !== 'none' },
          around: { move, isCopy: copy === 'yes', peers: peer('a', 'silent') },
        },
      );
    },
  );
});

test('the tables have every plan', () => {
  assert.deepEqual([...planned].sort(), [...PLAN_KINDS].sort());
});
