import { escapeInvisible } from '../src/base/invisible.js';
import type { Finding } from '../src/findings/catalog.js';
import type { Polled } from './answers.js';
import { call, GatewayError } from './gateway.js';
import { Wrapped } from './wrapped.js';

/** The answer of `kvorumpb.Inspect/Findings`, in which empty fields are left out. */
export interface Report {
  readonly verdict: string;
  readonly findings?: readonly Partial<Finding>[];
  readonly notices?: readonly Partial<Finding>[];
  readonly members?: readonly SeenMember[];
  readonly restricted?: boolean;
}

export interface SeenMember {
  readonly id: string;
  readonly reached?: boolean;
  readonly out_of_service?: string;
  readonly release?: string;
  readonly ui_urls?: readonly string[];
}

export async function askFindings(signal: AbortSignal): Promise<Report> {
  try {
    return await call<Report>('kvorum/findings', {}, signal);
  } catch (error) {
    if (!(error instanceof GatewayError && error.isAway)) throw error;
    // A member that has started without a quorum serves no methods.
    return (await (await fetch('/findings', { signal })).json()) as Report;
  }
}

const TITLES = {
  well: 'Healthy',
  warning: 'Warning',
  critical: 'Critical',
} as const;

/** The top of every view. Unless `isOpen`, it takes one line, and none on a good day. */
export function Verdict({
  polled: { answer, error },
  isOpen,
}: {
  readonly polled: Polled<Report>;
  readonly isOpen: boolean;
}) {
  if (error !== undefined) {
    return (
      <p class="verdict critical" role="status">
        <strong>This member is not responding.</strong> The data shown may be stale. Check that it
        is running, or open the web UI of another member.
      </p>
    );
  }
  if (answer === undefined) return null;
  const { verdict, findings = [], restricted } = answer;
  const isCritical = findings.some(({ severity }) => severity === 'critical');
  const level = findings.length === 0 ? 'well' : isCritical ? 'critical' : 'warning';
  const headline = (
    <span role="status">
      <strong>{TITLES[level]}:</strong> {verdict}.
    </span>
  );
  if (level === 'well') return isOpen ? <p class="verdict well">{headline}</p> : null;
  return (
    <details class={`verdict ${level}`} open={isOpen}>
      <summary class="headline">
        {headline} {!isOpen && <small>{findings.map(({ name }) => name).join(', ')}</small>}
      </summary>
      <List findings={findings} />
      {restricted === true && <p class="note">Details require the root role.</p>}
    </details>
  );
}

/** Advice for a healthy cluster. */
export function Notices({ report }: { readonly report: Report | undefined }) {
  if (!report?.notices?.length) return null;
  return (
    <div class="verdict notice">
      <List findings={report.notices} />
    </div>
  );
}

function List({ findings }: { readonly findings: readonly Partial<Finding>[] }) {
  return (
    <ul class="plain">
      {findings.map(({ name, severity, summary, detail, advice = '' }) => (
        <li key={name} class={severity}>
          <strong>{summary}.</strong>{' '}
          <small>
            {severity}, <span class="code">{name}</span>
          </small>
          {detail && (
            <div class="code">
              <Wrapped text={escapeInvisible(detail)} />
            </div>
          )}
          <div>
            {advice
              .split('`')
              .map((part, at) => (at % 2 === 0 ? part : <code key={part}>{part}</code>))}
          </div>
        </li>
      ))}
    </ul>
  );
}
