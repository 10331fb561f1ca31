/**
 * etcd ignores the variables of flags that it lacks, so deployments use such names for their own scripts. One that
 * kvorum cannot use gets a warning, and ends the start only if its feature is in use.
 */
import { numberedMembers } from '../base/numbered-members.js';
import { memberLists } from './bootstrap.js';
import { StartError } from './errors.js';
import { FLAG_TABLE, type FlagName, type FlagValues, isFlagName } from './flags.js';

/** Whether etcd 3.7 lacks this flag: it is kvorum's own, or of an older release. */
export const isUnknownToEtcd = (name: string): boolean =>
  !isFlagName(name) || FLAG_TABLE[name].help.endsWith('(not in etcd)');

interface Feature {
  readonly needs: string;
  isInUse(values: FlagValues): boolean;
}

const switchedOnBy = (flag: FlagName): Feature => ({
  needs: `--${flag}`,
  isInUse: (values) => values[flag] !== '',
});

function hasNumberedMembers(values: FlagValues): boolean {
  const own = values['initial-advertise-peer-urls'].urls.map(
    ({ text }) => `${values.name}=${text}`,
  );
  const listed = values['initial-cluster'];
  const initialCluster =
    listed === FLAG_TABLE['initial-cluster'].defaultValue ? own.join() : listed;
  try {
    return numberedMembers(memberLists({ initialCluster }).initialMembers, 1).length > 0;
  } catch (error) {
    // The start reports an invalid list if it needs it.
    if (error instanceof StartError) return false;
    throw error;
  }
}

/** The flags that mean nothing by themselves. */
export const FEATURE_OF: Readonly<Record<string, Feature>> = {
  'backup-base-interval': switchedOnBy('backup-url'),
  'backup-retention': switchedOnBy('backup-url'),
  'initial-restore-at': switchedOnBy('initial-restore-url'),
  'initial-restore-cluster': switchedOnBy('initial-restore-url'),
  'initial-restore-optional': switchedOnBy('initial-restore-url'),
  'cluster-size': {
    needs: 'an --initial-cluster with numbered members, like db-0=http://db-0.example:2380',
    isInUse: hasNumberedMembers,
  },
};
