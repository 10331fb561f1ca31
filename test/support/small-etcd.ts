/**
 * `small-etcd.js SEED [flags]`: bin/etcd with small limits. The bundle has no way to change its knobs, so this runs
 * the compiled modules. Members of other names draw other limits.
 */
import { runEtcd } from '../../src/cli/programs.js';
import { drawLimits, useLimits } from './limits.js';

const SMALL_KNOBS_PERCENT = 70;

const [seed, ...flags] = process.argv.slice(2);
const name = flags.findLast((flag) => flag.startsWith('--name'));
const limits = drawLimits(`${seed} ${name}`, SMALL_KNOBS_PERCENT);
// To find the limit that a failure needs: a regular expression for those that stay small.
const only = new RegExp(process.env.KVORUM_TEST_LIMITS_ONLY ?? '');
useLimits(Object.fromEntries(Object.entries(limits).filter(([knob]) => only.test(knob))));
await runEtcd(flags, process.env);
