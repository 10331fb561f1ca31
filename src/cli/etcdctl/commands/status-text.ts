/** What `status` prints for people. What to do comes first, and the table after it. */
import { escapeInvisible } from '../../../base/invisible.js';
import type { Finding } from '../../../findings/catalog.js';
import type { StatusResponse } from '../../../proto/generated/etcdserverpb.js';
import type { EndpointReport, EndpointStatus } from '../output/result.js';
import { formatBytes } from '../output/rows.js';
import { draw } from '../output/table.js';
import { settlementLines } from './status-choices.js';
import { recoveryLines } from './status-recovery.js';
import { differentSnapshotsLines, differentSnapshotsOf } from './status-restores.js';
import { NOT_SERVING } from './status-survey.js';
import { timelineText } from './status-timelines.js';

const HEADER = ['name', 'endpoint', 'version', 'role', 'db size', 'quota', 'raft index', 'errors'];

export const isCritical = ({ severity }: Finding): boolean => severity === 'critical';

export const withStatus = (
  reports: readonly EndpointReport[],
): (EndpointReport & EndpointStatus)[] =>
  reports.flatMap(({ status, ...rest }) => (status ? { ...rest, status } : []));

export function statusText(reports: readonly EndpointReport[]): string {
  const endpoints = withStatus(reports);
  const drawn = endpoints.length > 0 ? table(endpoints) : '';
  const verdicts = merge(reports, ({ verdict }) => (verdict === '' ? [] : [verdict]));
  if (verdicts.length === 0) return drawn;
  const findings = merge(reports, (report) => report.findings);
  const notices = merge(reports, (report) => report.notices ?? []);
  const described = ({ item, at }: { item: Finding; at: string }): string =>
    paragraph([
      `${item.severity.toUpperCase()} ${item.name}${reports.length > 1 ? ` at ${at}` : ''}`,
      `  ${item.summary}${item.detail === '' ? '.' : `: ${item.detail}`}`,
      `  ${item.advice}`,
    ]);
  const lacksDetails = reports.some(
    ({ restricted, findings }) =>
      restricted && findings.length > 0 && !findings.some(({ name }) => NOT_SERVING.includes(name)),
  );
  return [
    ...steps(reports).map(paragraph),
    ...findings.filter(({ item }) => isCritical(item)).map(described),
    paragraph([
      ...labelled('Verdict', verdicts),
      ...(findings.length === 0 ? ['No findings.'] : []),
    ]) +
      drawn +
      paragraph(facts(reports)),
    ...[...findings.filter(({ item }) => !isCritical(item)), ...notices].map(described),
    lacksDetails ? 'Details need the role root.\n' : '',
  ]
    .filter((text) => text !== '')
    .join('\n');
}

const paragraph = (lines: readonly string[]): string =>
  lines.map((line) => `${escapeInvisible(line)}\n`).join('');

function roleOf({ header, isLearner, leader }: StatusResponse): string {
  if (isLearner) return 'learner';
  if (leader === 0n) return 'without a leader';
  return leader === header?.memberId ? 'leader' : 'follower';
}

function table(endpoints: readonly (EndpointReport & EndpointStatus)[]): string {
  const rows = endpoints.map(({ name = '', endpoint, release, status: answer }) => [
    escapeInvisible(name),
    escapeInvisible(endpoint),
    escapeInvisible(release ?? answer.version),
    roleOf(answer),
    formatBytes(answer.dbSize),
    formatBytes(answer.dbSizeQuota),
    String(answer.raftIndex),
    answer.errors.join(', '),
  ]);
  return draw({ header: HEADER, rows });
}

/** The steps that bring back one serving cluster, as paragraphs. */
function steps(reports: readonly EndpointReport[]): string[][] {
  const settlements = merge(reports, ({ settlement }) => (settlement ? [settlement] : [])).map(
    ({ item }) => item,
  );
  // A side's choice says how to force it. Printed on its own, that advice would skip stopping the other side.
  const recoveries = merge(reports, ({ recovery, settlement }) =>
    recovery && !settlement ? [recovery] : [],
  );
  const hasRecovery = reports.some(({ recovery }) => recovery);
  const snapshots = settlements.length > 0 ? differentSnapshotsOf(reports) : undefined;
  return [
    snapshots ? differentSnapshotsLines(snapshots) : [],
    snapshots?.areAllUnused ? [] : settlementLines(settlements),
    ...recoveries.map(({ item }) => recoveryLines(item)),
    hasRecovery ? [] : reports.flatMap((report) => lackOf(report, labelOf(report, reports))),
  ];
}

/** Why a member does not campaign, for when no survivor can be named. */
function lackOf({ position }: EndpointReport, label: string): string[] {
  if (!position?.lacksEntriesOf) return [];
  const { members, lacksEntriesOf } = position;
  const ahead = members.find(({ id }) => id === lacksEntriesOf)?.name || lacksEntriesOf;
  return [
    `${label} does not campaign, because it lacks committed entries that ${ahead} has. ` +
      `If no leader is elected, run \`kvorum status --cluster\` where ${ahead} can be reached.`,
  ];
}

function facts(reports: readonly EndpointReport[]): string[] {
  return [
    ...labelled('Members', merge(reports, membersOf)),
    ...labelled(
      'Backup',
      merge(reports, ({ backup }) => (backup ? [backup] : [])),
    ),
    ...labelled(
      'Timeline',
      merge(reports, ({ position }) =>
        position?.timeline ? [timelineText(position.timeline)] : [],
      ),
    ),
    ...reports.flatMap(({ endpoint, witness }) =>
      witness === undefined ? [] : `Witness of ${endpoint}: ${witness}`,
    ),
  ];
}

const labelled = (label: string, texts: readonly { item: string; at: string }[]): string[] =>
  texts.map(({ item, at }) => `${label}${texts.length > 1 ? ` at ${at}` : ''}: ${item}`);

/** The members as one of them sees them; nothing if it gives no names. */
function membersOf({ members = [], status, position }: EndpointReport): string[] {
  if (members.every(({ name }) => name === '')) return [];
  const texts = members.map(({ id, name, reached, outOfService }) => {
    const isLeader = status ? id === status.leader : id.toString(16) === position?.leaderId;
    const absence = outOfService ? ' (out of service)' : ' (not reached)';
    const state = reached ? (isLeader ? ' (leader)' : '') : absence;
    return `${name || id.toString(16)}${state}`;
  });
  return [texts.sort().join(', ')];
}

/** The member's name, if no other endpoint has the same. */
function labelOf({ name, endpoint }: EndpointReport, reports: readonly EndpointReport[]): string {
  return name && reports.filter((other) => other.name === name).length === 1 ? name : endpoint;
}

/** Shows an item only once if several endpoints report it. */
function merge<Item>(
  reports: readonly EndpointReport[],
  itemsOf: (report: EndpointReport) => readonly Item[],
): { item: Item; at: string }[] {
  const merged = new Map<string, { item: Item; at: string }>();
  for (const report of reports) {
    for (const item of itemsOf(report)) {
      const key = JSON.stringify(item);
      const known = merged.get(key);
      const label = labelOf(report, reports);
      merged.set(key, { item, at: known ? `${known.at}, ${label}` : label });
    }
  }
  return [...merged.values()];
}
