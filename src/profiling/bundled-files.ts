import { readFileSync } from 'node:fs';
import { sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { isOfThisBuild } from '../base/version.js';

/** Matches programs that the build has bundled into one file (`scripts/bundle-programs.mjs`). */
const BUNDLE = /^(.*)\/dist\/programs\/[^/]*\.cjs$/;
/** The comment that the bundler writes before the content of each source file. */
const HEADING = /^\s*\/\/ ((?:dist\/src|node_modules)\/\S+)$/;

interface Part {
  readonly firstLine: number;
  readonly url: string;
}

/** Finds the source files of functions in a bundled program. */
export class BundledFiles {
  readonly #parts = new Map<string, readonly Part[]>();

  /** The URL of the source file; for scripts that are not bundles, their own URL. Lines start at 0. */
  urlOf(scriptUrl: string, line: number): string {
    // V8 identifies scripts by path or URL, depending on the type of profile.
    const path = scriptUrl.startsWith('file:') ? fileURLToPath(scriptUrl) : scriptUrl;
    const root = BUNDLE.exec(path.replaceAll(sep, '/'))?.[1];
    if (root === undefined) return scriptUrl;
    const parts = this.#parts.getOrInsertComputed(scriptUrl, () => readParts(path, root));
    return parts.findLast(({ firstLine }) => firstLine <= line)?.url ?? scriptUrl;
  }
}

/** Empty if an upgrade has removed or replaced the bundle. The profile then names the bundle itself. */
function readBundle(path: string): string {
  try {
    const code = readFileSync(path, 'latin1');
    return isOfThisBuild(code) ? code : '';
  } catch {
    return '';
  }
}

function readParts(path: string, root: string): Part[] {
  return readBundle(path)
    .split('\n')
    .flatMap((text, firstLine) => {
      const file = HEADING.exec(text)?.[1];
      return file === undefined ? [] : [{ firstLine, url: `file://${root}/${file}` }];
    });
}
