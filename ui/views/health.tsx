import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { Problem } from '../answers.js';
import { countText, secondsText, sizeText } from '../figures.js';
import { call } from '../gateway.js';
import { HealthLog, type Moment, type Spread } from '../health-log.js';
import { nameText } from '../keys.js';
import { Metrics, type Sample } from '../metrics.js';
import { Plot } from '../plot.js';

/** An answer has some hundred kilobytes, and takes the server some milliseconds. */
const INTERVAL_MS = 5000;
/** After the first answer: two are needed for a rate. */
const FIRST_INTERVAL_MS = 1000;

interface Status {
  readonly header: { readonly member_id: string; readonly revision?: string };
  readonly version: string;
  readonly leader?: string;
  readonly raftTerm?: string;
  readonly dbSize?: string;
  readonly dbSizeInUse?: string;
  readonly dbSizeQuota?: string;
  readonly errors?: readonly string[];
}

interface Member {
  readonly ID: string;
  readonly name?: string;
  readonly clientURLs?: readonly string[];
  readonly isLearner?: boolean;
}

interface Witness {
  readonly state: string;
  readonly reason: string;
}

interface Health {
  /** Undefined without `--witness-url`. */
  readonly witness: Witness | undefined;
  readonly status: Status;
  readonly members: readonly Member[];
  readonly log: HealthLog;
}

async function ask(log: HealthLog, signal: AbortSignal): Promise<Health> {
  const [status, { members = [] }, metrics] = await Promise.all([
    call<Status>('maintenance/status', {}, signal),
    // What this member knows, without a question to the others: it is to show while they are gone, too.
    call<{ members?: Member[] }>('cluster/member/list', { linearizable: false }, signal),
    fetch('/metrics', { signal }).then((response) => response.text()),
  ]);
  log.add(new Metrics(metrics, Date.now()));
  const hasWitness = log.latest?.samples('kvorum_witness_state').length !== 0;
  return { status, members, log, witness: hasWitness ? await askWitness(signal) : undefined };
}

async function askWitness(signal: AbortSignal): Promise<Witness> {
  const text = await (await fetch('/readyz/witness?verbose', { signal })).text();
  const [, state = 'unknown', reason = text] = /^\[\+\]witness \w+: (\w+): (.*)/.exec(text) ?? [];
  return { state, reason };
}

/** Asks again and again while the view is open and its tab is seen. */
function useHealth(): { readonly health: Health | undefined; readonly error: Error | undefined } {
  const [state, setState] = useState<{ health: Health | undefined; error: Error | undefined }>({
    health: undefined,
    error: undefined,
  });
  useEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    const log = new HealthLog();
    let timer: number | undefined;
    const next = async (): Promise<void> => {
      if (!document.hidden) await askOnce();
      const isFirst = log.moments.length === 0;
      if (!signal.aborted) timer = setTimeout(next, isFirst ? FIRST_INTERVAL_MS : INTERVAL_MS);
    };
    const askOnce = async (): Promise<void> => {
      try {
        const health = await ask(log, signal);
        if (!signal.aborted) setState({ health, error: undefined });
      } catch (error) {
        if (!signal.aborted) setState((last) => ({ ...last, error: error as Error }));
      }
    };
    void next();
    return () => {
      clearTimeout(timer);
      controller.abort();
    };
  }, []);
  return state;
}

export function HealthView() {
  const { health, error } = useHealth();
  return (
    <>
      <h1>Health</h1>
      {error !== undefined && <Problem error={error} />}
      {health === undefined ? (
        error === undefined && <p class="soft">Asking the server…</p>
      ) : (
        <>
          <Summary health={health} />
          {health.witness !== undefined && <WitnessReason witness={health.witness} />}
          <Members health={health} />
          <Plots moments={health.log.moments} />
        </>
      )}
    </>
  );
}

function Summary({ health: { status, members, witness } }: { readonly health: Health }) {
  const leader = members.find(({ ID }) => ID === status.leader);
  const size = Number(status.dbSize ?? 0);
  const quota = Number(status.dbSizeQuota ?? 0);
  const alarms = status.errors ?? [];
  return (
    <dl class="tiles">
      <Tile name="Leader" isBad={status.leader === undefined}>
        {leader === undefined ? 'none' : nameText(leader.name ?? leader.ID)}
        <small>term {status.raftTerm ?? 0}</small>
      </Tile>
      <Tile name="Alarms" isBad={alarms.length > 0}>
        {alarms.length === 0 ? 'none' : alarms.join(', ')}
      </Tile>
      <Tile name="Store" isBad={quota > 0 && size > 0.8 * quota}>
        {sizeText(size)}
        {quota > 0 && (
          <>
            <small>of {sizeText(quota)}</small>
            <meter value={size} max={quota} high={0.8 * quota} aria-label="Used of the quota" />
          </>
        )}
      </Tile>
      <Tile name="Revision">{countText(Number(status.header.revision ?? 0))}</Tile>
      {witness !== undefined && (
        <Tile name="Witness" isBad={witness.state !== 'ready'}>
          {witness.state}
        </Tile>
      )}
    </dl>
  );
}

function WitnessReason({ witness: { state, reason } }: { readonly witness: Witness }) {
  if (state === 'ready') return null;
  return (
    <p class="problem" role="status">
      Witness: {reason}
    </p>
  );
}

function Tile({
  name,
  isBad = false,
  children,
}: {
  readonly name: string;
  readonly isBad?: boolean;
  readonly children: ComponentChildren;
}) {
  return (
    <div class={isBad ? 'panel bad' : 'panel'}>
      <dt>{name}</dt>
      <dd>{children}</dd>
    </div>
  );
}

function Members({ health: { status, members, log } }: { readonly health: Health }) {
  return (
    <section aria-labelledby="members">
      <h2 id="members">Members</h2>
      <div class="panel scrolls">
        <table class="members">
          <thead>
            <tr>
              <th>Name</th>
              <th>Role</th>
              <th>Lags by</th>
              <th>Clients reach it at</th>
              <th>Id</th>
            </tr>
          </thead>
          <tbody>
            {members.map((member) => (
              <tr key={member.ID}>
                <td>
                  {nameText(member.name ?? '') || 'not started'}
                  {member.ID === status.header.member_id && <small> this one</small>}
                </td>
                <td data-title="Role">{roleOf(member, status)}</td>
                <td data-title="Lags by">{lagText(member, status, log.latest)}</td>
                <td data-title="Clients">{(member.clientURLs ?? []).join(' ')}</td>
                <td data-title="Id">
                  <span class="code">{hexId(member)}</span>
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </section>
  );
}

function roleOf({ ID, isLearner }: Member, { leader }: Status): string {
  if (ID === leader) return 'leader';
  return isLearner === true ? 'learner' : 'follower';
}

const hexId = ({ ID }: Member): string => BigInt(ID).toString(16);

/** What the leader knows of it, or what this member knows of itself. */
function lagText(member: Member, status: Status, metrics: Metrics | undefined): string {
  if (member.ID === status.leader) return '–';
  const id = hexId(member);
  const isOf = ({ labels }: Sample): boolean => labels.Remote === id;
  const reached = metrics?.samples('etcd_network_active_peers').find(isOf);
  if (reached?.value === 0) return 'not reached';
  const lag = metrics?.samples('kvorum_network_peer_lag_entries').find(isOf)?.value;
  if (lag === undefined) return 'the leader knows';
  return lag === 0 ? 'nothing' : `${countText(lag)} entries`;
}

function Plots({ moments }: { readonly moments: readonly Moment[] }) {
  const times = moments.map(({ atSeconds }) => atSeconds);
  const spread = (of: (moment: Moment) => Spread) => [
    { name: 'half below', values: moments.map((moment) => of(moment).half) },
    { name: '99 % below', values: moments.map((moment) => of(moment).most) },
  ];
  return (
    <section aria-labelledby="plots">
      <h2 id="plots">Since this page was opened</h2>
      <div class="plots">
        <Plot
          title="Requests per second"
          times={times}
          lines={[
            { name: 'reads', values: moments.map((moment) => moment.readsPerSecond) },
            { name: 'writes', values: moments.map((moment) => moment.writesPerSecond) },
          ]}
          show={rateText}
        />
        <Plot
          title="Writes took"
          times={times}
          lines={spread(({ writeSeconds }) => writeSeconds)}
          show={secondsText}
        />
        <Plot
          title="Syncing the log to disk took"
          times={times}
          lines={spread(({ syncSeconds }) => syncSeconds)}
          show={secondsText}
        />
      </div>
    </section>
  );
}

const rateText = (rate: number): string => countText(Number(rate.toFixed(rate < 10 ? 1 : 0)));
