/** Replaces a damaged store by the state of another member, and gives this member's state to others. */
export { replaceAdvice, restoreAdvice } from './advice.js';
export { StateDonor } from './state-donor.js';
export { StoreRepair } from './store-repair.js';
