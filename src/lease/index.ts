export { type Lease, Lessor } from './lessor.js';
export type { Caller } from './revocation-waits.js';
