export { Caller } from './caller.js';
export { type Lease, Lessor } from './lessor.js';
