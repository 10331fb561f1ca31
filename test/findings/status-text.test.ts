import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { withSteps } from '../../src/cli/etcdctl/commands/status-survey.js';
import { statusText } from '../../src/cli/etcdctl/commands/status-text.js';
import type { EndpointReport } from '../../src/cli/etcdctl/output/result.js';
import { needsPosix } from '../support/platforms.js';
import { answer, type Differences, timeline } from './reports.js';

const MEMBERS = [...'abc'].map((id) => ({
  id,
  name: id,
  clientUrls: [],
  peerUrls: [`http://${id}:2380`],
}));
const ofCluster = (...reports: EndpointReport[]) => statusText(withSteps(reports, MEMBERS, true));
const ofEndpoint = (report: EndpointReport) => statusText(withSteps([report], [], false));
/** The lines before the first finding. */
const stepsIn = (text: string): string[] => text.split('\n\nCRITICAL')[0]?.split('\n') ?? [];

const leaderless = (id: string, index = 9): Differences => ({
  leaderId: '',
  logEnd: { term: 2, index, occasion: `${id}@2.${index}` },
  found: { no_quorum: '' },
});

const RESTORED = timeline('new', 'restore', 'old');
const other = (id: string, name: string, on = RESTORED) => ({
  name,
  peerUrls: [`http://${id}:2380`],
  timeline: on,
});
/** c was restored as a cluster of one, and a and b have gone on. */
const MEETS_C = { ignored: 'c', others: [other('c', 'c')], found: { other_history: '' } };
const restoredC = answer('c', {
  clusterId: '8',
  listed: 'c',
  leaderId: 'c',
  timeline: RESTORED,
  found: { other_history: '' },
  others: [other('a', '', timeline('old')), other('b', '', timeline('old'))],
});

test('what to do comes first, then the verdict and the table, then the rest', () => {
  const found = { no_quorum: '', disk_slow: '' };
  assert.match(
    ofCluster(answer('a', { ...leaderless('a'), found })),
    /^There is no quorum.*\n--force-new-cluster-once=a@2.9\n\nCRITICAL no_quorum\n.*\n\nVerdict: a verdict\n┌.*┘\nTimeline: .*\n\nWARNING disk_slow\n/s,
  );
});

test('the timeline is shown with its kind, time and parent', () => {
  const lineOf = (shown: Differences['timeline']) =>
    /^Timeline.*/m.exec(ofEndpoint(answer('a', { timeline: shown })))?.[0];
  assert.equal(
    lineOf(RESTORED),
    'Timeline: new (restore at revision 5, 2026-12-17T09:30:00Z; parent old)',
  );
  for (const unixMs of [0, 2 ** 53 - 1])
    assert.equal(
      lineOf({ ...timeline(''), unixMs }),
      'Timeline: no id yet (bootstrap at revision 5)',
    );
  assert.equal(lineOf(undefined), undefined);
});

test('each of two timelines gets its steps once: listed members are replaced, others are added', () => {
  assert.deepEqual(
    stepsIn(ofCluster(answer('a', MEETS_C), answer('b', MEETS_C), restoredC)).slice(2),
    [
      '',
      'To keep the data of a, b (timeline old):',
      '  1. Stop c at http://c:2380.',
      '     This gives up timeline new (restore at revision 5, 2026-12-17T09:30:00Z; parent old).',
      '  2. Run this with the endpoint a:2379:',
      'kvorum member replace c --peer-urls=http://c:2380',
      '  3. While the command waits, give that member the printed settings, move its data aside, and start it.',
      '',
      'To keep the data of c (timeline new):',
      '  1. Stop a at http://a:2380, b at http://b:2380.',
      '     This gives up timeline old (bootstrap at revision 5, 2026-12-17T09:30:00Z).',
      '  2. Run these, one at a time, with the endpoint c:2379:',
      'kvorum member add a --peer-urls=http://a:2380 --auto-promote',
      'kvorum member add b --peer-urls=http://b:2380 --auto-promote',
      '     After "unhealthy cluster", wait five seconds and repeat the command.',
      '  3. While the command waits, give that member the printed settings, move its data aside, and start it.',
    ],
  );
});

test('one side alone gives its own steps, and says where to get the others', () => {
  const text = ofEndpoint(restoredC);
  assert.match(
    text,
    /^kvorum member add NAME --peer-urls=http:\/\/b:2380 --auto-promote\n.*Replace NAME with/m,
  );
  assert.match(
    text,
    /^To keep the data of the member at http:\/\/a:2380, .* instead:\n.*status --cluster/m,
  );
});

test('a side without a quorum is forced, and only as a step of its choice', () => {
  const text = ofCluster(answer('a', { ...MEETS_C, ...leaderless('a') }), restoredC);
  const [, , ours = ''] = stepsIn(text).join('\n').split('\n\n');
  assert.match(
    ours,
    /^To keep the data of a .*1\. Stop c .*a has the newest log.*\n--force-new-cluster-once=a@2.9\n/s,
  );
  assert.doesNotMatch(ours, /kvorum member/);
  assert.equal(text.match(/--force-new-cluster-once/g)?.length, 1);
});

test('without --cluster, a side without a quorum gets neither a command nor a setting', () => {
  const text = ofEndpoint(answer('a', { ...MEETS_C, ...leaderless('a') }));
  assert.match(text, /2\. This side has no quorum.*status --cluster/);
  assert.doesNotMatch(text, /kvorum member|force-new/);
});

test('beside a forced survivor, no second one is forced until that is stopped', () => {
  const forced = answer('c', {
    listed: 'c',
    leaderId: 'c',
    timeline: timeline('new', 'force', 'old'),
  });
  const text = ofCluster(answer('a', { ...MEETS_C, ...leaderless('a') }), forced);
  assert.match(text, /1\. Stop c .*2\. This side has no quorum/s);
  assert.doesNotMatch(text, /force-new/);
});

test('a restricted answer gives no command without its URL', () => {
  const text = ofEndpoint(
    answer('a', { ...MEETS_C, others: [{ ...other('c', ''), peerUrls: [] }] }),
  );
  assert.match(text, /The steps need .* the role root/);
  assert.doesNotMatch(text, /kvorum member/);
});

test("a member's name stays text, for the shell and for the command", needsPosix('sh'), () => {
  const wordsFor = (name: string): string[] => {
    const text = ofEndpoint(answer('a', { ...MEETS_C, others: [other('c', name)] }));
    const [command, ...more] = text.match(/^kvorum .*/gm) ?? [];
    assert.deepEqual(more, []);
    const script = `kvorum() { printf '%s\\n' "$@"; }; ${command}`;
    return execFileSync('sh', ['-c', script], { encoding: 'utf8' }).split('\n').slice(2, -1);
  };
  const urls = '--peer-urls=http://c:2380';
  assert.deepEqual(wordsFor("it's $(echo c); *"), ["it's $(echo c); *", urls]);
  assert.deepEqual(wordsFor('--help'), [urls, '--', '--help']);
  assert.deepEqual(wordsFor('c\nkvorum version'), ['c\\x0akvorum version', urls]);
});

const PAIR = { listed: 'ab', learner: 'b', found: { no_leader: '' } };
const rolledBack = answer('a', { ...leaderless('a'), ...PAIR, lacksEntriesOf: 'b' });

test("a voter that lacks a learner's entries is the cause, and the learner is forced", () => {
  assert.deepEqual(
    stepsIn(ofCluster(rolledBack, answer('b', { ...leaderless('b', 10), ...PAIR }))),
    [
      'No leader is elected, because committed entries are missing on a. The learner b has the newest log:',
      '  b: term 2, index 10 (learner)',
      '  a: term 2, index 9',
      'To give those entries up, stop b. To keep them, unless a voter that has them can return, force a new cluster on b. Follow docs/emergencies.md, "The quorum is lost".',
      'The setting for /etc/default/etcd on b:',
      'ETCD_FORCE_NEW_CLUSTER_ONCE=b@2.10',
      'The same as a flag, for a manifest:',
      '--force-new-cluster-once=b@2.10',
    ],
  );
});

test('the cause is also named if the learner was not asked', () => {
  const text = ofEndpoint(rolledBack);
  assert.match(text, /^a does not campaign, because it lacks committed entries that b has/);
  assert.doesNotMatch(text, /force-new/);
});

/** Each member is restored at its revision, ignores those with another one, and has had no leader. */
function restoredAt(revisions: Record<string, number>): EndpointReport[] {
  const on = (revision: number) => ({ ...timeline('', 'restore', 'old'), revision, unixMs: 0 });
  return Object.entries(revisions).map(([id, own]) => {
    const met = Object.entries(revisions).filter(([, revision]) => revision !== own);
    const report = answer(id, {
      listed: Object.keys(revisions).join(''),
      ignored: met.map(([name]) => name).join(''),
      others: met.map(([name, revision]) => other(name, name, on(revision))),
      leaderId: '',
      timeline: on(own),
      peerUrls: [`http://${id}:2380`],
      found: { other_history: '' },
    });
    return { ...report, name: undefined };
  });
}

test('members with different snapshots get their revisions, and the steps to use one', () => {
  const reports = restoredAt({ a: 5, b: 7, c: 6 });
  assert.deepEqual(stepsIn(ofCluster(...reports)), [
    'Members were restored from different snapshots or moments of a backup, and ignore each other:',
    '  b at http://b:2380: revision 7',
    '  c at http://c:2380: revision 6',
    '  a at http://a:2380: revision 5',
    'Choose the state to keep. With the same --bump-revision, that of b at http://b:2380 is the latest, but it may include what the restore was to undo.',
    '  1. Stop the members that have another revision.',
    '  2. Move the data aside there.',
    '  3. Repeat there the restore of a member that you keep: `backup restore` with the options that it has printed, or `snapshot restore` with its file and --bump-revision.',
    '  4. Start what you have stopped.',
  ]);
  assert.match(
    ofEndpoint(reports[0] ?? assert.fail()),
    /b at \S+: revision 7\n {2}c at \S+: revision 6\n {2}the member at http:\/\/a:2380: revision 5\nChoose the/,
  );
});

test('each member is listed with its revision, so that those with the chosen one can keep running', () => {
  assert.match(
    ofCluster(...restoredAt({ a: 7, b: 7, c: 6, d: 6, e: 5 })),
    /a at \S+: revision 7\n +b .* 7\n +c .* 6\n +d .* 6\n +e .* 5\nChoose /,
  );
});

test('beside a majority that serves, another snapshot is named, and that side can be kept', () => {
  const textOf = (parentId: string): string => {
    const unused = { ...timeline('', 'restore', parentId), revision: 9 };
    const serving = { ...MEETS_C, timeline: RESTORED, others: [other('c', 'c', unused)] };
    const met = [other('a', 'a'), other('b', 'b')];
    return ofCluster(
      answer('a', { ...serving, peerUrls: ['http://a:2380'] }),
      answer('c', {
        leaderId: '',
        ignored: 'ab',
        timeline: unused,
        others: met,
        peerUrls: ['http://c:2380'],
      }),
    );
  };
  assert.match(
    textOf('old'),
    /^Members were .*: revision 9\n.*: revision 5\n.*\nkvorum member replace c /s,
  );
  assert.doesNotMatch(textOf('new'), /snapshot/);
});
