import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Plant } from './plant.js';

/** A simulated scene that must pass, and must fail with each of these bugs. */
export function trap(
  name: string,
  bugs: Readonly<Record<string, Plant>>,
  scene: () => Promise<void>,
): void {
  test(name, async (context) => {
    await scene();
    for (const [bug, plant] of Object.entries(bugs)) {
      const takeOut = plant();
      const failure = await scene().then(
        () => undefined,
        (error: unknown) => error,
      );
      takeOut();
      assert.ok(failure !== undefined, `it does not find that ${bug}`);
      assert.ok(!(failure instanceof TypeError), `${failure}`);
      context.diagnostic(`${bug}: ${String(failure).split('\n')[0]}`);
    }
  });
}
