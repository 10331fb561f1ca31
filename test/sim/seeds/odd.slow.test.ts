import { testNewSeeds } from '../lives.js';

testNewSeeds(1);
