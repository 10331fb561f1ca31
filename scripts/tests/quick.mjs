// Chooses the slow tier's share of `.ci/run --quick`:
//
// 1. the core and the short files, always;
// 2. each new or changed test file five times, because a flaky test passes once;
// 3. the tests of what the change touches, the nearest first, as many as fit into the time (schedule.mjs).
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { areasOf, CORE } from './areas.mjs';
import { isAmong, tierOf } from './names.mjs';

const REPEATS = 5;
const SHORT_SECONDS = 10;

const sourceOf = ({ name }) => join('test', `${name}.test.ts`);
const isShort = ({ cost }) => cost.seconds < SHORT_SECONDS;

function importsOf(job) {
  const source = sourceOf(job);
  const text = existsSync(source) ? readFileSync(source, 'utf8') : '';
  return [...text.matchAll(/'(\.\.?\/[^']+)\.js'/g)].map(([, path]) =>
    join(dirname(source), `${path}.ts`),
  );
}

/** 0 if the test imports a changed file, else its best place in a row of areas.mjs; Infinity if it is in none. */
function distanceOf(job, paths, rows) {
  if (importsOf(job).some((path) => paths.has(path))) return 0;
  const places = rows.map((row) => row.findIndex((pattern) => isAmong([pattern], job.name)) + 1);
  return Math.min(...places.filter((place) => place > 0));
}

function touchedBy(paths, jobs) {
  // A test file has no users.
  const rows = [...paths].filter((path) => !path.endsWith('.test.ts')).map(areasOf);
  return jobs
    .map((job) => ({ job, distance: distanceOf(job, paths, rows) }))
    .filter(({ distance }) => distance !== Number.POSITIVE_INFINITY)
    .sort((a, b) => a.distance - b.distance || a.job.cost.cpuSeconds - b.job.cost.cpuSeconds)
    .map(({ job }) => job);
}

const repeated = (job) =>
  Array.from({ length: REPEATS }, (_, index) => ({
    ...job,
    title: `${job.title} (${index + 1} of ${REPEATS})`,
  }));

/** Of `all` jobs, the `jobs` to run for the changed `paths`, and `notes` that say what is in and what is out. */
export function planQuickRun(all, changedPaths) {
  const paths = new Set(changedPaths);
  const isChanged = (job) => paths.has(sourceOf(job));
  const changed = all.filter((job) => isChanged(job) && tierOf(job.name) !== 'full');
  const slow = all.filter((job) => !isChanged(job) && tierOf(job.name) === 'slow');
  const always = slow.filter((job) => isShort(job) || isAmong(CORE, job.name));
  const others = slow.filter((job) => !always.includes(job));
  const touched = touchedBy(paths, others).map((job) => ({ ...job, isOptional: true }));
  const full = all.filter((job) => isChanged(job) && tierOf(job.name) === 'full');
  const notes = [
    `The core and the short files: ${always.length}`,
    ...listed(`New or changed, ${REPEATS} times each`, changed),
    ...listed('Touched by the change', touched),
    ...listed('New or changed, but left to .ci/run --all', full),
  ];
  return { jobs: [...always, ...changed.flatMap(repeated), ...touched], notes };
}

const listed = (label, jobs) =>
  jobs.length === 0 ? [] : [`${label}: ${jobs.map(({ name }) => name).join(' ')}`];
