/** The program of a cluster member's thread. It runs the bundle's copy of run.ts: bin/library.cjs says why. */
import { createRequire } from 'node:module';
import type * as run from './run.js';

const { fromBundle } = createRequire(import.meta.url)('../../../../bin/library.cjs');
const { runMember }: typeof run = fromBundle('member');
await runMember();
