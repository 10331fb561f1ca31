/**
 * Which named functions of `src/` have never run in this process, by V8's own count. Import this before anything else
 * of the simulation, so that what runs while a module loads counts too.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { type Profiler, Session } from 'node:inspector';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';

const SOURCE = join(import.meta.dirname, '..', '..', 'src');
const REASONS = join(SOURCE, '..', '..', 'test', 'data', 'sim', 'never-run.json');

/** Every function of these files runs in the simulation, or has a reason in `never-run.json`. */
const REQUIRED =
  /^(server\/(apply|kv|leases|replication)|mvcc(?!\/inspect\/)|api\/(kv|watch|lease))\//;

/** The beginning of a method in the compiled code. */
const METHOD = /(?<=\n {4})(?:async )?\*?((?:[gs]et )?#?\w+)\(.*\{$/gm;

/** As `server/kv/range.ts sortRecords`. */
type FunctionName = string;

export class NeverRun {
  readonly #session = new Session();
  readonly #sourceUrl = `${pathToFileURL(SOURCE).href}/`;
  /** By file and offset, since a name can occur twice. */
  readonly #names = new Map<string, FunctionName>();
  readonly #ran = new Set<string>();

  constructor() {
    this.#session.connect();
    this.#session.post('Profiler.enable');
    // V8 optimizes no function whose calls it counts.
    this.#session.post('Profiler.startPreciseCoverage', { callCount: false, detailed: false });
  }

  /** A module that nobody loads has no functions for V8. */
  async loadRequired(): Promise<void> {
    for (const name of readdirSync(SOURCE, { recursive: true, encoding: 'utf8' })) {
      const isRequired = name.endsWith('.js') && REQUIRED.test(name.replaceAll('\\', '/'));
      if (isRequired) await import(pathToFileURL(join(SOURCE, name)).href);
    }
  }

  /** In all loaded modules. */
  functions(): FunctionName[] {
    // A session in the same thread answers at once.
    this.#session.post('Profiler.takePreciseCoverage', (error, taken) => {
      if (error !== null) throw error;
      for (const script of taken.result) this.#add(script);
    });
    const never = [...this.#names].filter(([place]) => !this.#ran.has(place));
    return never.map(([, name]) => name).sort();
  }

  #add({ url, functions }: Profiler.ScriptCoverage): void {
    if (!url.startsWith(this.#sourceUrl)) return;
    const file = url.slice(this.#sourceUrl.length).replace(/\.js$/, '.ts');
    for (const { functionName, ranges } of functions) {
      const [whole] = ranges;
      if (whole === undefined || functionName === '') continue;
      if (functionName.startsWith('<')) this.#addMethodsIn(url, file, whole);
      else this.#names.set(`${file} ${whole.startOffset}`, `${file} ${functionName}`);
      if (whole.count > 0) this.#ran.add(`${file} ${whole.startOffset}`);
    }
  }

  /** V8 counts a class's fields as one function, and may leave out the methods between them that have not run. */
  #addMethodsIn(url: string, file: string, fields: Profiler.CoverageRange): void {
    const text = readFileSync(new URL(url), 'utf8').slice(fields.startOffset, fields.endOffset);
    for (const { 1: name, index = 0 } of text.matchAll(METHOD))
      this.#names.set(`${file} ${fields.startOffset + index}`, `${file} ${name}`);
  }

  /** Required functions that have neither run nor a reason, and reasons that do not hold. */
  complaints(): string[] {
    const never = this.functions().filter((name) => REQUIRED.test(name));
    const reasons: Record<string, FunctionName[]> = JSON.parse(readFileSync(REASONS, 'utf8'));
    const excused = Object.values(reasons).flat();
    const wrong = excused.filter((name) => !never.includes(name));
    return [
      ...never.filter((name) => !excused.includes(name)).map((name) => `never ran: ${name}`),
      ...wrong.map((name) => `in never-run.json, but it has run or does not exist: ${name}`),
    ];
  }
}

const isWanted = process.argv.some((flag) => /^--(never-run|until-all-run)\b/.test(flag));
export const neverRun = isWanted ? new NeverRun() : undefined;
