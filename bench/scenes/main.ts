/** Plays drawn scenes of faults on kvorum and on etcd, and says in which kvorum does worse. */
import { execFile } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { endWithUs, watchChildren } from '../children.js';
import { type Contender, etcdContender, kvorumContender } from '../contenders.js';
import { describeMissing, FOR_SCENES } from '../surroundings/requirements.js';
import { describeScene, drawScene, MINUTE, type Scene } from './draw.js';
import type { Job } from './player.js';
import { describeOutcome, type Outcome, shortfalls } from './verdict.js';

const USAGE = `node dist/bench/scenes/main.js [options]

Plays scenes of faults on kvorum and on etcd. Exits with 1 if kvorum does worse in one. Needs root.

  --etcd <path>      the etcd to compare with; default: KVORUM_BENCH_ETCD, or the one on the PATH
  --count <n>        the scene "minute" and drawn ones, so many in all; default 30
  --seed <n>         the seed of the first drawn scene; default 1
  --scene <name>     only this scene: a seed, or "minute". May be given several times, also with the same name
  --at-once <n>      how many scenes play at a time; default 3
  --logs <directory> keeps the members' logs and the errors of the calls there
  --list             shows the scenes without playing them`;

const FLAGS = {
  etcd: { type: 'string' },
  count: { type: 'string', default: '30' },
  seed: { type: 'string', default: '1' },
  scene: { type: 'string', multiple: true },
  'at-once': { type: 'string', default: '3' },
  logs: { type: 'string' },
  list: { type: 'boolean' },
  help: { type: 'boolean' },
} as const;

function positive(flag: string, text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new Error(`--${flag}: ${text} is not a positive integer`);
  return Number(text);
}

interface Player {
  /** Resolves when its cluster is ready, or it has failed. */
  readonly ready: Promise<unknown>;
  begin(): void;
  /** The outcome, or else what the player has written to standard error. */
  readonly result: Promise<Outcome | string>;
}

function startPlayer(scene: Scene, { program }: Contender, logDirectory?: string): Player {
  if (logDirectory !== undefined) {
    rmSync(logDirectory, { recursive: true, force: true });
    mkdirSync(logDirectory, { recursive: true });
  }
  const job: Job = { scene, program, logDirectory };
  const args = [join(import.meta.dirname, 'player.js'), JSON.stringify(job)];
  const { promise: result, resolve: end } = Promise.withResolvers<Outcome | string>();
  const child = execFile(process.execPath, args, (error, stdout, stderr) => {
    if (logDirectory !== undefined) writeFileSync(join(logDirectory, 'clients.log'), stderr);
    end(error === null ? JSON.parse(stdout.trimEnd().split('\n').at(-1) ?? '') : stderr);
  });
  endWithUs(child);
  const printed = new Promise((resolve) => child.stdout?.once('data', resolve));
  return { ready: Promise.race([printed, result]), begin: () => child.stdin?.destroy(), result };
}

/** Plays a scene on both at the same time, so that they share the machine's noise, and prints it. Resolves to whether it passed. */
async function compare(scene: Scene, etcd: Contender, logs?: string): Promise<boolean> {
  const players = [
    startPlayer(scene, kvorumContender(), logs && join(logs, 'kvorum')),
    startPlayer(scene, etcd, logs && join(logs, 'etcd')),
  ];
  await Promise.all(players.map(({ ready }) => ready));
  for (const player of players) player.begin();
  const results = await Promise.all(players.map(({ result }) => result));
  const lines = results.map((result, position) => {
    const title = position === 0 ? 'kvorum' : etcd.title;
    return `  ${title.padEnd(12)} ${typeof result === 'string' ? result : describeOutcome(scene, result)}`;
  });
  const [ours, theirs] = results.filter((result) => typeof result !== 'string');
  const faults = ours && theirs ? shortfalls(ours, theirs) : ['it was not played to its end'];
  const verdict = faults.length === 0 ? 'not worse' : `FAILED: ${faults.join(', ')}`;
  console.log([titleOf(scene), ...lines, `  ${verdict}`].join('\n'));
  return faults.length === 0;
}

const titleOf = (scene: Scene): string => `scene ${scene.name}: ${describeScene(scene)}`;

function scenesOf(flags: { scene?: string[]; count: string; seed: string }): Scene[] {
  const named = (name: string) =>
    name === MINUTE.name ? MINUTE : drawScene(positive('scene', name));
  if (flags.scene !== undefined) return flags.scene.map(named);
  const [seed, length] = [positive('seed', flags.seed), positive('count', flags.count) - 1];
  return [MINUTE, ...Array.from({ length }, (_, position) => drawScene(seed + position))];
}

async function main(): Promise<number> {
  const { values } = parseArgs({ options: FLAGS });
  const scenes = scenesOf(values);
  if (values.help || values.list) {
    console.log(values.help ? USAGE : scenes.map(titleOf).join('\n'));
    return 0;
  }
  const missing = describeMissing(FOR_SCENES);
  if (missing !== undefined) throw new Error(missing);
  const etcd = etcdContender(values.etcd);
  if (etcd === undefined) throw new Error('no etcd to compare with: name one with --etcd');
  const failed: string[] = [];
  const waiting = scenes.entries();
  const lanes = Array.from({ length: positive('at-once', values['at-once']) }, async () => {
    for (const [position, scene] of waiting) {
      const logs = values.logs && resolve(values.logs, `${position + 1}-scene-${scene.name}`);
      if (!(await compare(scene, etcd, logs))) failed.push(`--scene ${scene.name}`);
    }
  });
  await Promise.all(lanes);
  console.log(`not worse in ${scenes.length - failed.length} of ${scenes.length} scenes`);
  if (failed.length > 0) console.log(`repeat the others with ${failed.join(' ')}`);
  return failed.length === 0 ? 0 : 1;
}

watchChildren();
process.exitCode = await main().catch((error: Error) => {
  console.error(error.message);
  return 2;
});
