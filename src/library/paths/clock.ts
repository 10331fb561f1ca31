/** `kvorum/clock`: the clock that a program may give to a member. */
export { type Clock, systemClock } from '../../base/clock.js';
