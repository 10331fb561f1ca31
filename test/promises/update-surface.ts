/** `npm run surface`: adds what is new to the list of the public surface. It removes nothing. */
import { writeFileSync } from 'node:fs';
import { CleanupList } from '../support/cleanup.js';
import { currentSurface, promisedSurface, SURFACE_FILE } from './surface.js';

const cleanup = new CleanupList();
try {
  const promised = new Set(promisedSurface());
  const added = (await currentSurface(cleanup)).filter((line) => !promised.has(line));
  writeFileSync(SURFACE_FILE, `${[...promised, ...added].sort().join('\n')}\n`);
  for (const line of added) console.log(`+ ${line}`);
} finally {
  await cleanup.run();
}
