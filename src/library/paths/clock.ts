/** `kvorum/dist/src/base/clock.js`: the clock that a program may give to a member. */
export { systemClock } from '../../base/clock.js';
export type { GivenClock as Clock } from '../../embed/index.js';
