/** How bugs are put into classes, and taken out again. */
import type { Bias } from '../scenario.js';

/** Puts a bug in; the returned function takes it out. */
export type Plant = () => () => void;

/** A bug that simulations have to find. */
export interface PlantedBug {
  readonly plant: Plant;
  /** In which runs it shows soon: those in which what it breaks matters. */
  readonly bias: Bias;
}

/** Several that make one bug together. */
export const all =
  (...plants: readonly Plant[]): Plant =>
  () => {
    const takeOut = plants.map((plant) => plant());
    return () => {
      for (const each of takeOut) each();
    };
  };

/** Replaces a method, or a getter, of all objects of a class. */
export const instead =
  (prototype: object, name: string, bug: PropertyDescriptor): Plant =>
  () => {
    const original = Object.getOwnPropertyDescriptor(prototype, name);
    if (original === undefined) throw new Error(`there is no ${name}`);
    Object.defineProperty(prototype, name, { ...bug, configurable: true });
    return () => void Object.defineProperty(prototype, name, original);
  };

/** What a method of a class does now, be it private to TypeScript. */
export function methodOf(prototype: object, name: string): (...parameters: unknown[]) => unknown {
  const { value } = Object.getOwnPropertyDescriptor(prototype, name) ?? {};
  if (typeof value !== 'function') throw new Error(`there is no ${name}`);
  return value;
}

export function getterOf(prototype: object, name: string): () => unknown {
  const { get } = Object.getOwnPropertyDescriptor(prototype, name) ?? {};
  if (get === undefined) throw new Error(`there is no ${name}`);
  return get;
}
