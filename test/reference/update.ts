/** `npm run reference`: writes the generated parts of docs/reference.md again. */
import './large-machine.js';
import { writeFileSync } from 'node:fs';
import { CleanupList } from '../support/cleanup.js';
import { PAGE_FILE, pageWith, partsFromCode } from './page.js';
import { partsFromPrograms } from './programs.js';

const cleanup = new CleanupList();
try {
  writeFileSync(PAGE_FILE, pageWith({ ...partsFromCode(), ...(await partsFromPrograms(cleanup)) }));
} finally {
  await cleanup.run();
}
