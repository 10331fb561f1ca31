/** Matches the answers of endpoints with the cluster's members. A URL may lead to another member than it should. */
import { anyOf, hasClosedData, listOf, withCauses } from '../../../findings/catalog.js';
import type { SeenMember } from '../../../proto/generated/kvorumpb.js';
import type { EndpointReport } from '../output/result.js';

export interface NamedMember {
  /** Hexadecimal. */
  readonly id: string;
  /** Empty until the member has started. */
  readonly name: string;
  readonly clientUrls: readonly string[];
  readonly isLearner?: boolean;
  /** The list of a survivor has none. */
  readonly peerUrls?: readonly string[];
}

export const memberIdOf = ({ status, position }: EndpointReport): string | undefined =>
  status?.header?.memberId.toString(16) ?? position?.memberId;

/** The reports with the names of their members, and `not_asked` for members that none of them is about. */
export function matchMembers(
  reports: readonly EndpointReport[],
  members: readonly NamedMember[],
): EndpointReport[] {
  const nameOf = (id: string): string => members.find((each) => each.id === id)?.name || id;
  const heard = new Set(reports.map(memberIdOf));
  // A gRPC proxy lists its instances without ids.
  const unheard = members.filter(({ id }) => id !== '0' && !heard.has(id));
  const isReportedDown = (id: string): boolean =>
    reports.some(
      ({ members, findings }) =>
        members?.some((each) => each.id.toString(16) === id && !each.reached) ??
        findings.some(({ name }) => name === 'members_down' || name === 'no_quorum'),
    );
  const withoutUrl = unheard.filter(
    ({ id, clientUrls }) => clientUrls.length === 0 && !isReportedDown(id),
  );
  const first = reports.find((report) => memberIdOf(report) !== undefined);
  return reports.map((report) => {
    const id = memberIdOf(report);
    const here = unheard.filter(({ clientUrls }) => clientUrls.includes(report.endpoint));
    if (id === undefined)
      return { ...report, name: here.map((each) => nameOf(each.id)).join(', ') || undefined };
    const missed = anyOf([
      ...here.map(
        (each) => `${nameOf(each.id)} advertises ${report.endpoint}, where ${nameOf(id)} answers`,
      ),
      ...(report === first ? withoutUrl : []).map(
        (each) => `${nameOf(each.id)} has no client URL yet`,
      ),
    ]);
    return {
      ...report,
      name: report.name || members.find((each) => each.id === id)?.name,
      findings: [...report.findings, ...listOf({ not_asked: missed })],
    };
  });
}

/**
 * Marks each member whose disk is too full to open its data as out of service in the other members' reports. Only that
 * member's client port shows this state, and the others may not reach that port.
 */
export function withClosedMembers(
  reports: readonly EndpointReport[],
  members: readonly NamedMember[],
): EndpointReport[] {
  const closed = reports.filter(hasClosedData);
  const isClosed = ({ id, reached }: SeenMember): boolean => {
    const urls = members.find((member) => member.id === id.toString(16))?.clientUrls ?? [];
    return !reached && closed.some(({ endpoint }) => urls.includes(endpoint));
  };
  return reports.map((report) => {
    if (report.status === undefined || !report.members?.some(isClosed)) return report;
    const seen = report.members.map((one) =>
      isClosed(one) ? { ...one, outOfService: 'full' } : one,
    );
    const absent = seen.flatMap(({ reached, outOfService }) => (reached ? [] : outOfService));
    return { ...report, members: seen, findings: withCauses(report.findings, '', absent) };
  });
}
