import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Look, Tab } from '../support/browser.js';

/** A directory for pictures of the views, as README and guide have them; without it none are made. */
export const PICTURES = process.env.KVORUM_TEST_PICTURES;

export const DESKTOP: Look = { width: 1200, height: 720, scheme: 'light' };
export const PHONE: Look = { width: 390, height: 720, scheme: 'dark' };

export async function savePicture(tab: Tab, name: string): Promise<void> {
  if (PICTURES === undefined) return;
  mkdirSync(PICTURES, { recursive: true });
  writeFileSync(join(PICTURES, `${name}.webp`), await tab.picture());
}
