import { systemClock } from '../../base/clock.js';
import type { Logger } from '../../base/logger.js';
import { memberLists } from '../../config/bootstrap.js';
import { StartError } from '../../config/errors.js';
import { defaultConfig } from '../../config/index.js';
import { verifyInitialMember } from '../../discovery/own-urls.js';
import type { Invocation } from '../framework/command.js';
import { CommandError, EXIT } from '../framework/exit.js';
import { integerOption, type OptionSpec, textOption } from '../framework/options.js';

const PEER_URL = 'http://localhost:2380';

/** The options that define a restored member. */
export const MEMBER_OPTIONS: readonly OptionSpec[] = [
  textOption('data-dir', '', 'the data directory to create; by default <name>.etcd'),
  textOption('wal-dir', '', 'directory of the WAL, if not in the data directory'),
  textOption('initial-cluster', `default=${PEER_URL}`, 'members of the new cluster'),
  textOption('initial-cluster-token', 'etcd-cluster', 'token of the new cluster'),
  textOption('initial-advertise-peer-urls', PEER_URL, 'peer URLs of this member'),
  integerOption('cluster-size', 'as for the server (not in etcd)'),
  textOption('name', 'default', 'name of this member'),
];

/** The members of the new cluster, checked in the same way as when a member starts. */
export async function initialMembers({ options }: Invocation, logger: Logger) {
  try {
    const config = defaultConfig({
      name: options.text('name'),
      initialCluster: options.text('initial-cluster'),
      clusterSize: options.integer('cluster-size'),
      initialClusterState: 'new',
      initialAdvertisePeerUrls: options.text('initial-advertise-peer-urls').split(','),
    });
    await verifyInitialMember(config, { clock: systemClock, logger });
    return memberLists(config);
  } catch (error) {
    if (error instanceof StartError) throw new CommandError(EXIT.error, error.message);
    throw error;
  }
}
