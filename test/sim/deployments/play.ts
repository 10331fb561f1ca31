import assert from 'node:assert/strict';
import { Books } from './books.js';
import { type Case, describeCase } from './cases.js';
import { Clients } from './clients.js';
import { DataJudge } from './data-judge.js';
import { Emergency } from './emergency.js';
import { Recipes } from './recipes.js';
import { Rule } from './rule.js';
import { ServiceJudge } from './service-judge.js';
import { setUp } from './set-up.js';
import { type Settings, Site } from './site.js';

const LONGEST_MS = 3_600_000;

/**
 * Plays a case. The seed chooses sizes and timing. Returns what is wrong, with the steps that led there;
 * undefined if both judges are content, and each recipe has ended in a healthy cluster.
 */
export async function playCase(
  played: Case,
  seed: number,
  settings: Settings,
): Promise<Error | undefined> {
  const site = new Site(played, seed, settings);
  const books = new Books(site);
  const rule = new Rule(site, books);
  const judges = {
    data: new DataJudge(site, books, rule),
    service: new ServiceJudge(site, books, rule),
  };
  site.onLook = () => {
    books.updateMembers();
    judges.data.look();
    judges.service.look();
  };
  const clients = new Clients(site, books, judges);
  const stage = { site, books, judges, clients, recipes: new Recipes(site, books) };
  let isOver = false;
  const story = async (): Promise<void> => {
    await setUp(played, stage);
    for (const disaster of played.disasters) await new Emergency(disaster, stage).play();
    isOver = true;
  };
  site.scheduler.after(0, () => {
    story().catch((error: unknown) => {
      site.failure ??= error;
    });
  });
  try {
    await site.scheduler.runUntil(() => {
      if (site.failure !== undefined) throw site.failure;
      books.observe();
      return isOver;
    }, LONGEST_MS);
    assert.ok(isOver, 'the operator never ends');
    return undefined;
  } catch (cause) {
    const states = site.machines.map(
      (machine) => `${site.describe(machine)}; ${books.timelineOf(machine)?.name ?? 'no data'}`,
    );
    site.note('the end');
    const lines = [`${describeCase(played)}; seed ${seed}`, ...site.transcript, ...states, cause];
    return new Error(lines.join('\n'), { cause });
  }
}
