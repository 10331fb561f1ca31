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

/** Rejects with what the player has written to standard error. */
function play(scene: Scene, { program }: Contender, logDirectory?: string): Promise<Outcome> {
  if (logDirectory !== undefined) {
    rmSync(logDirectory, { recursive: true, force: true });
    mkdirSync(logDirectory, { recursive: true });
  }
  const job: Job = { scene, program, logDirectory };
  const args = [join(import.meta.dirname, 'player.js'), JSON.stringify(job)];
  return new Promise((resolve, reject) => {
    const child = execFile(process.execPath, args, (error, stdout, stderr) => {
      if (logDirectory !== undefined) writeFileSync(join(logDirectory, 'clients.log'), stderr);
      if (error === null) resolve(JSON.parse(stdout));
      else reject(new Error(stderr));
    });
    endWithUs(child);
  });
}

/** Plays a scene on both at the same time, so that they share the machine's noise, and prints it. Resolves to whether it passed. */
async function compare(scene: Scene, etcd: Contender, logs?: string): Promise<boolean> {
  const sides = [
    { name: 'kvorum', contender: kvorumContender() },
    { name: 'etcd', contender: etcd },
  ].map(async ({ name, contender }) => {
    const title = `  ${contender.title.padEnd(12)}`;
    try {
      const outcome = await play(scene, contender, logs && join(logs, name));
      return { outcome, line: `${title} ${describeOutcome(scene, outcome)}` };
    } catch (error) {
      return { line: `${title} ${error}` };
    }
  });
  const results = await Promise.all(sides);
  const [ours, theirs] = results.map(({ outcome }) => outcome);
  const faults = ours && theirs ? shortfalls(ours, theirs) : ['it was not played to its end'];
  const verdict = faults.length === 0 ? 'not worse' : `FAILED: ${faults.join(', ')}`;
  console.log([titleOf(scene), ...results.map(({ line }) => line), `  ${verdict}`].join('\n'));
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
