/** A switch from etcd 3.4 or 3.5 is also an upgrade to 3.7, whatever version the cluster reports. */
const CHANGES = [
  'With authentication, the member list, status, alarms, compaction and all calls for leases need a login.',
  'Errors of the JSON gateway have "code" and "message", but no field "error".',
  'So Patroni with a user finds no member, and makes PostgreSQL read-only: upgrade it to 4.1.1 or later first.',
  'The v2 API is not served.',
];

/** Empty for later releases. A snapshot of a restored member may have no version. */
export function warningForClients(clusterVersion: string | undefined): string {
  if (clusterVersion !== undefined && !/^3\.[0-5]\b/.test(clusterVersion)) return '';
  const head =
    'Warning: kvorum answers like etcd 3.7 from its first start. For clients of etcd 3.4 or 3.5:';
  return `${[head, ...CHANGES].join('\n- ')}\n`;
}
