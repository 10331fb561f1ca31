export type { WitnessStatus } from './status.js';
export { Witness } from './witness.js';
export { WitnessSwitch } from './witness-switch.js';
