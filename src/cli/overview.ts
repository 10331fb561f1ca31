import { KVORUM_VERSION, SERVER_VERSION } from '../base/version.js';

/** The name and version of this program, in one line. */
export function describeKvorum(): string {
  return `kvorum ${KVORUM_VERSION}, compatible with etcd ${SERVER_VERSION}`;
}

/** The text of `kvorum help`, which is also printed above the server's flags. */
export const OVERVIEW = `Usage:
  kvorum [flags]                   serves; its flags are those of etcd (kvorum --help)
  kvorum get | put | del | watch   and every other command of etcdctl (kvorum help help lists them)
  kvorum status                    shows how a server is, and what to do
  kvorum snapshot save FILE        saves a backup
  kvorum snapshot restore FILE     makes a data directory of it, without a server
  kvorum backup list URL           shows what --backup-url has saved; backup restore URL restores it
  kvorum undo --prefix P --at T    puts some keys back as they were, while the cluster runs
  kvorum export --prefix P         writes keys as JSON Lines; kvorum import FILE reads them
  kvorum resize SIZE [flags]       prepares a cluster for another --cluster-size
  kvorum call KV/Range '{…}'       calls any method of the API, in JSON
  kvorum version                   shows the version
`;
