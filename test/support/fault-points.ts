import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

/** Thrown at a fault point. */
export class InjectedFault extends Error {
  override readonly name = 'InjectedFault';
}

const SOURCE = fileURLToPath(new URL('../../src', import.meta.url));
/** What runs when it is imported. */
const PROGRAMS = /-thread\.js$/;

type Method = (this: unknown, ...values: unknown[]) => unknown;

/**
 * Every method and getter of every class in some directories of the source is a point where an exception can be
 * thrown. Nobody lists them: a class that is written tomorrow has its points as well.
 */
export class FaultPoints {
  /** How often any point was passed: a measure of work that is the same on every machine. */
  calls = 0;
  private passed = 0;
  /** The names of the points that were passed, while they are listed. */
  private names: string[] | undefined;
  private failing = 0;
  private isArmed = false;
  private lastPoint = '';
  /** Only these count, if it is not empty. */
  private only = '';

  static async in(directories: readonly string[]): Promise<FaultPoints> {
    const points = new FaultPoints();
    const classes = new Set<{ readonly prototype: object; readonly name: string }>();
    for (const directory of directories) {
      for (const file of modulesBelow(join(SOURCE, directory))) {
        const exported: Record<string, unknown> = await import(pathToFileURL(file).href);
        for (const value of Object.values(exported)) if (isClass(value)) classes.add(value);
      }
    }
    for (const { prototype, name } of classes) points.cover(prototype, name);
    return points;
  }

  /** Runs `action` and names the points it passes, in order; with `only`, those of this name. */
  list(action: () => void, only = ''): string[] {
    const names: string[] = [];
    this.names = names;
    this.arm(Number.POSITIVE_INFINITY, action, only);
    this.names = undefined;
    return names;
  }

  /** Runs `action`, which meets an exception at the point with this number, from 1 on. Returns its name. */
  throwAt(point: number, action: () => void, only = ''): string {
    this.arm(point, action, only);
    return this.lastPoint;
  }

  /** The same for work that goes on in later turns; nothing else may pass the point `only` meanwhile. */
  async throwDuring(point: number, work: Promise<unknown>, only: string): Promise<void> {
    this.begin(point, only);
    try {
      await work;
    } finally {
      this.isArmed = false;
    }
  }

  private arm(point: number, action: () => void, only: string): void {
    this.begin(point, only);
    try {
      action();
    } finally {
      this.isArmed = false;
    }
  }

  private begin(point: number, only: string): void {
    this.only = only;
    this.passed = 0;
    this.failing = point;
    this.isArmed = true;
  }

  private cover(prototype: object, className: string): void {
    for (const [name, property] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
      if (name === 'constructor' || property.configurable !== true) continue;
      const label = `${className}.${name}`;
      const { get, value } = property;
      if (get !== undefined) property.get = this.covered(get, label);
      else if (typeof value === 'function') property.value = this.covered(value, label);
      else continue;
      Object.defineProperty(prototype, name, property);
    }
  }

  private covered(original: Method, label: string): Method {
    const points = this;
    return function (this: unknown, ...values: unknown[]): unknown {
      points.calls++;
      if (points.isArmed) points.pass(label);
      return original.apply(this, values);
    };
  }

  private pass(label: string): void {
    if (this.only !== '' && label !== this.only) return;
    this.passed++;
    this.names?.push(label);
    if (this.passed !== this.failing) return;
    this.lastPoint = label;
    throw new InjectedFault(`thrown at point ${this.failing}, ${label}`);
  }
}

function* modulesBelow(directory: string): Generator<string> {
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    const path = join(directory, entry.name);
    if (entry.isDirectory()) yield* modulesBelow(path);
    else if (entry.name.endsWith('.js') && !PROGRAMS.test(entry.name)) yield path;
  }
}

function isClass(value: unknown): value is { readonly prototype: object; readonly name: string } {
  return typeof value === 'function' && /^class\b/.test(Function.prototype.toString.call(value));
}
