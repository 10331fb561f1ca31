/** Each choice that `status` prints keeps one side, and stops the others. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withSteps } from '../../src/cli/etcdctl/commands/status-survey.js';
import { statusText } from '../../src/cli/etcdctl/commands/status-text.js';
import type { EndpointReport } from '../../src/cli/etcdctl/output/result.js';
import { Dice } from '../support/dice.js';
import { answer, type Differences, timeline } from './reports.js';

const urlsOf = (id: string): string[] => [`http://${id}:2380`];
const MEMBERS = [...'abcdef'].map((id) => ({ id, name: id, clientUrls: [], peerUrls: urlsOf(id) }));

/** A member that ignores these, although all have one timeline id. */
const member = (id: string, ignored = '', more: Differences = {}): EndpointReport =>
  answer(id, {
    ignored,
    peerUrls: urlsOf(id),
    others: [...ignored].map((name) => ({
      name,
      peerUrls: urlsOf(name),
      timeline: timeline('old'),
    })),
    ...more,
  });

const leaderless = (id: string, index = 9): Differences => ({
  leaderId: '',
  logEnd: { term: 2, index, occasion: `${id}@2.${index}` },
  found: { no_quorum: '' },
});

/** The printed choices, with one letter for each member. */
function choicesOf(reports: readonly EndpointReport[], isCluster = true) {
  const paragraphs = statusText(withSteps(reports, isCluster ? MEMBERS : [], isCluster)).split(
    '\n\n',
  );
  return paragraphs
    .filter((text) => text.startsWith('To keep'))
    .map((text) => {
      const lettersIn = (line: RegExp): string =>
        [
          ...new Set(
            text
              .match(line)
              ?.join()
              .match(/\b[a-f]\b/g),
          ),
        ]
          .sort()
          .join('');
      return {
        text,
        keep: lettersIn(/^To keep.*/),
        stop: lettersIn(/\d\. Stop .*/),
        forced: lettersIn(/once=./),
        joined: lettersIn(/^kvorum .*/gm),
      };
    });
}

const summaryOf = (reports: readonly EndpointReport[], isCluster = true): string[] =>
  choicesOf(reports, isCluster).map(({ keep, stop }) => `keep ${keep}, stop ${stop}`);

const BOTH = ['keep ab, stop c', 'keep c, stop ab'];
const lonelyC = member('c', 'ab', leaderless('c'));

test('two sides may have one timeline id, and the one that serves comes first', () => {
  const reports = [lonelyC, member('a', 'c'), member('b', 'c')];
  assert.deepEqual(summaryOf(reports), BOTH);
  assert.doesNotMatch(choicesOf(reports)[0]?.text ?? '', /gives up timeline old/);
});

test('a side that sees nothing wrong gets its steps, too', () => {
  const reports = [member('a'), member('b'), lonelyC];
  assert.deepEqual(summaryOf(reports), BOTH);
  assert.match(
    choicesOf(reports)[0]?.text ?? '',
    /^kvorum member replace c --peer-urls=http:\/\/c:2380$/m,
  );
});

test('a restricted answer gets its steps if all members that it ignores have answered', () => {
  const hidden = { name: '', peerUrls: [], timeline: timeline('old') };
  const restricted = member('c', 'ab', { leaderId: '', peerUrls: [], others: [hidden, hidden] });
  assert.deepEqual(summaryOf([member('a'), member('b'), restricted]), BOTH);
  assert.match(choicesOf([member('a'), restricted])[1]?.text ?? '', /only the role root/);
});

test('a side that was not asked is a choice, too', () => {
  assert.deepEqual(summaryOf([lonelyC], false), BOTH.toReversed());
});

test('a member that was not asked is no side of its own', () => {
  assert.deepEqual(summaryOf([member('a', 'c'), lonelyC], false), [
    'keep a, stop c',
    'keep c, stop ab',
  ]);
});

test('members that report no position are on the side of their leader', () => {
  const etcds = [...'ab'].map((id) => ({ ...member(id), position: undefined }));
  assert.deepEqual(summaryOf([...etcds, lonelyC]), BOTH);
});

test('followers of one leader are one side, even if one still ignores another', () => {
  assert.deepEqual(summaryOf([member('a'), member('b', 'c'), member('c')]), []);
});

test('two leaders with one member id are two sides, and the kept one is not replaced', () => {
  const clone = { ...member('a', 'b', { peerUrls: urlsOf('d') }), endpoint: 'd:2379', name: 'd' };
  const reports = [clone, member('a', 'c'), member('b', 'c'), member('c', 'b')];
  assert.deepEqual(summaryOf(reports), ['keep cd, stop ab', 'keep ab, stop cd']);
  for (const { text } of choicesOf(reports)) assert.doesNotMatch(text, /replace [ad]/);
});

test('neither an unrelated cluster nor a member without data is a side', () => {
  const unrelated = member('d', '', { clusterId: '9', listed: 'd', leaderId: 'd' });
  const empty = member('e', '', { listed: '', leaderId: '', timeline: undefined });
  assert.deepEqual(summaryOf([member('a'), member('b'), lonelyC, unrelated, empty]), BOTH);
});

test('a stopped learner leaves first and returns last, because a replacement needs its place', () => {
  const [choice] = choicesOf([member('a', 'cd', { listed: 'abcd', learner: 'd' })]);
  assert.deepEqual(choice?.text.match(/^kvorum .*/gm), [
    'kvorum member remove d',
    'kvorum member replace c --peer-urls=http://c:2380',
    'kvorum member add d --peer-urls=http://d:2380 --learner',
  ]);
});

test('a kept learner is named as an obstacle, and gets no commands', () => {
  const reports = [...'db'].map((id) => member(id, 'c', { listed: 'abcd', learner: 'd' }));
  assert.match(choicesOf(reports)[0]?.text ?? '', /learner d.*with the endpoint b:2379/s);
  assert.match(choicesOf(reports.slice(0, 1))[0]?.text ?? '', /with the endpoint of a voter/);
});

/** Two or three sides. Of each two, at least one ignores the other. */
function randomSplit(dice: Dice) {
  const groups = dice.oneOf(['a b', 'ab c', 'a b c', 'abc de', 'ab cd ef', 'abcd e f']).split(' ');
  const blind = dice.below(2 * groups.length);
  const sides = groups.map((ids, at) => ({
    ids,
    listed: dice.once(3) ? ids : groups.join(''),
    leaderId: dice.once(3) ? '' : ids.charAt(0),
    learner: ids.length > 1 && dice.once(3) ? ids.slice(-1) : '',
    timeline: dice.oneOf([
      undefined,
      timeline('old'),
      timeline(`new${at}`, dice.oneOf(['restore', 'force']), 'old'),
    ]),
  }));
  const reports = sides.flatMap(({ ids, ...side }, at) => {
    const met = at === blind ? [] : sides.filter((other) => other.ids !== ids);
    const others = met.flatMap(({ ids, timeline }) =>
      [...ids].map((id) => ({
        name: side.listed.includes(id) ? id : '',
        peerUrls: urlsOf(id),
        timeline,
      })),
    );
    return [...ids].map((id) =>
      member(id, met.map(({ ids }) => ids).join(''), {
        ...side,
        ...(side.leaderId === '' && leaderless(id, dice.below(9))),
        others,
      }),
    );
  });
  const shuffled = dice.distinct(reports.length, reports.length).flatMap((at) => reports[at] ?? []);
  return { sides, reports: shuffled };
}

test('if all members answer, each side has one choice, which stops exactly the others', () => {
  for (let seed = 0; seed < 400; seed++) {
    const { sides, reports } = randomSplit(new Dice(seed));
    const all = sides.map(({ ids }) => ids).join('');
    const expected = sides.map(({ ids }) => `keep ${ids}, stop ${all.replace(ids, '')}`);
    assert.deepEqual(summaryOf(reports).sort(), expected, `seed ${seed}`);
    for (const { keep, stop, forced, joined, text } of choicesOf(reports)) {
      assert.ok(keep.includes(forced), text);
      assert.equal(joined, sides.find(({ ids }) => ids === keep)?.leaderId ? stop : '', text);
    }
  }
});

test('whoever is asked, no choice stops a member of the side that it keeps, and none is the only one', () => {
  for (let seed = 0; seed < 800; seed++) {
    const dice = new Dice(seed);
    const { sides, reports } = randomSplit(dice);
    const asked = reports.slice(dice.below(reports.length));
    const choices = choicesOf(asked, dice.once(2));
    const shown = `seed ${seed}\n${choices.map(({ text }) => text).join('\n')}`;
    assert.equal(
      choices.length > 1,
      asked.some(({ position }) => position?.others.length),
      shown,
    );
    for (const { keep, stop, joined } of choices) {
      const kept = sides.filter(({ ids }) => [...keep].some((id) => ids.includes(id)));
      assert.notEqual(stop, '', shown);
      assert.doesNotMatch(
        stop + joined,
        new RegExp(`[${kept.map(({ ids }) => ids).join('')}]`),
        shown,
      );
    }
  }
});
