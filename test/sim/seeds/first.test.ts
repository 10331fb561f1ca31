import { testSeeds } from '../lives.js';

testSeeds({ first: 1, count: 50, every: 1 });
