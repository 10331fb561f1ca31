/** `npm run reference`: writes the generated parts of docs/reference.md and src/BOUNDS.md again. */
import './large-machine.js';
import { CleanupList } from '../support/cleanup.js';
import { BOUNDS_PAGE, boundsFromCode } from './bounds.js';
import { partsFromCode, updatePage } from './page.js';
import { partsFromPrograms } from './programs.js';

const cleanup = new CleanupList();
try {
  updatePage(await boundsFromCode(), BOUNDS_PAGE);
  updatePage({ ...partsFromCode(), ...(await partsFromPrograms(cleanup)) });
} finally {
  await cleanup.run();
}
