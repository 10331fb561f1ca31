import { escapeInvisible } from '../../../base/invisible.js';
import { CATALOG, type Finding } from '../../../findings/catalog.js';
import type { StatusResponse } from '../../../proto/generated/etcdserverpb.js';
import { CommandError, EXIT } from '../../framework/exit.js';
import { booleanOption, textOption } from '../../framework/options.js';
import type { Command } from '../command.js';
import type { EndpointReport, EndpointStatus } from '../output/result.js';
import { formatBytes } from '../output/rows.js';
import { draw } from '../output/table.js';
import { CLUSTER_OPTION } from './endpoint.js';
import { recoveryLines } from './status-recovery.js';
import { NOT_SERVING, Survey } from './status-survey.js';

const HEADER = ['name', 'endpoint', 'version', 'role', 'db size', 'quota', 'raft index', 'errors'];
/** The exit codes of monitoring plugins. */
const CHECK_EXIT = { warning: 1, critical: 2 } as const;

/** The findings, and the most important data of `endpoint status` in a table that fits into a terminal. */
export const status: Command = {
  usage: 'status [options]',
  summary: 'Shows the leader, versions and sizes, what is wrong, and what to do',
  options: [
    CLUSTER_OPTION,
    booleanOption(
      'check',
      'exit with 1 for a warning, with 2 for a critical finding or if none serves',
    ),
    textOption('ignore', '', 'leave out the findings with these names, separated by commas'),
  ],
  async run(session, { options }) {
    const isCheck = options.boolean('check');
    const ignored = options.text('ignore').split(/[\s,]+/);
    for (const name of ignored.filter((name) => name !== '' && !Object.hasOwn(CATALOG, name))) {
      session.terminal.writeError(
        `warning: --ignore: this version knows no finding ${JSON.stringify(name)}\n`,
      );
    }
    const isWanted = ({ name }: Finding): boolean => !ignored.includes(name);
    const survey = new Survey(session);
    const reports = (await survey.run()).map((report) => ({
      ...report,
      findings: report.findings.filter(isWanted),
      notices: report.notices?.filter(isWanted),
    }));
    const endpoints = reports.flatMap(({ status, ...rest }) => (status ? { ...rest, status } : []));
    const isSilent = reports.every(({ verdict }) => verdict === '');
    if (session.isSimple) {
      if (endpoints.length > 0) session.terminal.write(table(endpoints));
      if (!isSilent) session.terminal.write(`${lines(reports).map(escapeInvisible).join('\n')}\n`);
    } else if (isCheck || survey.failure?.exitCode !== EXIT.badConnection) {
      // Scripts count the entries of the JSON, and expect a status in each, or nothing after a failed login.
      session.print({ kind: 'endpointStatus', endpoints, reports: isCheck ? reports : endpoints });
    }
    if (!isCheck) {
      if (survey.failure !== undefined) throw survey.failure;
      return;
    }
    const findings = reports.flatMap((report) => report.findings);
    // A failed login or list of members has left something unchecked.
    const problem = survey.failure?.message ?? '';
    const nobodyServes = reports.every(
      (report) => report.verdict === '' || report.findings.some(({ name }) => name === 'starting'),
    );
    if (nobodyServes || findings.some(isCritical))
      throw new CommandError(CHECK_EXIT.critical, problem);
    if (findings.length > 0 || problem !== '') throw new CommandError(CHECK_EXIT.warning, problem);
  },
};

const isCritical = ({ severity }: Finding): boolean => severity === 'critical';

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

function lines(reports: readonly EndpointReport[]): string[] {
  const verdicts = merge(reports, ({ verdict }) => (verdict === '' ? [] : [verdict]));
  const findings = merge(reports, (report) => report.findings).sort(
    (left, right) => Number(isCritical(right.item)) - Number(isCritical(left.item)),
  );
  const notices = merge(reports, (report) => report.notices ?? []);
  const lacksDetails = reports.some(
    ({ restricted, findings }) =>
      restricted && findings.length > 0 && !findings.some(({ name }) => NOT_SERVING.includes(name)),
  );
  return [
    ...labelled('Members', merge(reports, membersOf)),
    ...labelled(
      'Backup',
      merge(reports, ({ backup }) => (backup ? [backup] : [])),
    ),
    ...reports.flatMap(({ endpoint, witness }) =>
      witness === undefined ? [] : `Witness of ${endpoint}: ${witness}`,
    ),
    ...labelled('Verdict', verdicts),
    ...(findings.length === 0 ? ['No findings.'] : []),
    ...[...findings, ...notices].flatMap(
      ({ item: { severity, name, summary, detail, advice }, at }) => [
        '',
        `${severity.toUpperCase()} ${name}${reports.length > 1 ? ` at ${at}` : ''}`,
        `  ${summary}${detail === '' ? '.' : `: ${detail}`}`,
        `  ${advice}`,
      ],
    ),
    ...(lacksDetails ? ['', 'Details need the role root.'] : []),
    ...merge(reports, ({ recovery }) => (recovery ? [recovery] : [])).flatMap(({ item }) =>
      recoveryLines(item),
    ),
  ];
}

const labelled = (label: string, texts: readonly { item: string; at: string }[]): string[] =>
  texts.map(({ item, at }) => `${label}${texts.length > 1 ? ` at ${at}` : ''}: ${item}`);

/** The members as one of them sees them; nothing if it gives no names. */
function membersOf({ members = [], status }: EndpointReport): string[] {
  if (members.every(({ name }) => name === '')) return [];
  const texts = members.map(({ id, name, reached }) => {
    const state = reached ? (id === status?.leader ? ' (leader)' : '') : ' (not reached)';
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
