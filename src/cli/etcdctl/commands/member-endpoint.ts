/**
 * Chooses the endpoint for a change of the membership. A removed member stops without answering its
 * calls, and a change whose result is unknown cannot be repeated.
 */
import { Cluster, type ResponseHeader } from '../../../proto/generated/etcdserverpb.js';
import type { Connection } from '../connection.js';
import type { Session } from '../session.js';

/** If there is a choice, the member has not been removed, and is not `leavingId`. */
export async function connectForChange(session: Session, leavingId?: bigint): Promise<Connection> {
  const connection = await session.connect();
  if ((await session.endpoints()).length < 2) return connection;
  // The change is sent even without a quorum, for the sake of its error, so do not wait for long.
  const timeoutMs = session.options.duration('dial-timeout') || session.commandTimeoutMs;
  const header = await confirmedMember(connection, timeoutMs);
  if (header === undefined || header.memberId !== leavingId) return connection;
  return (await connectToAnother(session, header, timeoutMs)) ?? connection;
}

/** A connection to another member of the same cluster; undefined if none has a quorum. */
export async function connectToAnother(
  session: Session,
  { clusterId, memberId }: ResponseHeader,
  timeoutMs: number,
): Promise<Connection | undefined> {
  for (const endpoint of await session.endpoints()) {
    const connection = await session.connect([endpoint]).catch(() => undefined);
    const header = connection && (await confirmedMember(connection, timeoutMs));
    if (header?.clusterId === clusterId && header.memberId !== memberId) return connection;
    connection?.close();
  }
  return undefined;
}

/** No quorum confirms this read for a removed member. When that stops, the connection moves to another endpoint. */
function confirmedMember(
  connection: Connection,
  timeoutMs: number,
): Promise<ResponseHeader | undefined> {
  return connection.unary(Cluster.methods.memberList, { linearizable: true }, timeoutMs).then(
    ({ header }) => header,
    () => undefined,
  );
}
