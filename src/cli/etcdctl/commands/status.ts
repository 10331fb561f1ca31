import { CATALOG, type Finding } from '../../../findings/catalog.js';
import { CommandError, EXIT } from '../../framework/exit.js';
import { booleanOption, textOption } from '../../framework/options.js';
import type { Command } from '../command.js';
import { CLUSTER_OPTION } from './endpoint.js';
import { Survey } from './status-survey.js';
import { isCritical, statusText, withStatus } from './status-text.js';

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
      settlement: ignored.includes('other_history') ? undefined : report.settlement,
    }));
    if (session.isSimple) session.terminal.write(statusText(reports));
    else if (isCheck || survey.failure?.exitCode !== EXIT.badConnection) {
      const endpoints = withStatus(reports);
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
