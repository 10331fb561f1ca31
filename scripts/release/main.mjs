// `npm run release -- <step>`: the steps of a release. Each reads and writes files in one directory.
// Only `publish --yes` sends anything. README.md here has the settings.
import { mkdirSync } from 'node:fs';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { makeArchive } from './archive.mjs';
import { makeChart } from './chart.mjs';
import { makeImage } from './image.mjs';
import { writeChecksums, writeNotes } from './notes.mjs';
import { makePackages } from './packages.mjs';
import { programs, rehearsal } from './programs.mjs';
import { publish } from './publish.mjs';
import { checkSettings, readRelease } from './release.mjs';

const STEPS = {
  check: checkSettings,
  packages: makePackages,
  archive: makeArchive,
  image: makeImage,
  chart: makeChart,
  notes: writeNotes,
  checksums: writeChecksums,
  publish,
};

try {
  const { values, positionals: steps } = parseArgs({
    options: {
      directory: { type: 'string', default: '.build/release' },
      fast: { type: 'boolean' },
      yes: { type: 'boolean' },
    },
    allowPositionals: true,
  });
  if (steps.length === 0 || !steps.every((step) => Object.hasOwn(STEPS, step))) {
    throw new Error(`name one or more of these steps: ${Object.keys(STEPS).join(', ')}`);
  }
  const release = { ...readRelease(resolve(values.directory), process.env), isFast: values.fast };
  mkdirSync(release.directory, { recursive: true });
  for (const step of steps) {
    await STEPS[step](release, step === 'publish' && !values.yes ? rehearsal : programs);
  }
} catch (error) {
  console.error(`release: ${error.message}`);
  process.exitCode = 1;
}
