import { testNewSeeds } from '../lives.js';

testNewSeeds(0);
