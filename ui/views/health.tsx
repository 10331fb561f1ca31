import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { FindingName } from '../../src/findings/catalog.js';
import { leaderLink } from '../../src/ui/leader-link.js';
import { Problem, usePolled } from '../answers.js';
import { countOf, countText, secondsText, sizeText } from '../figures.js';
import type { Report } from '../findings.js';
import { call } from '../gateway.js';
import { HealthLog, type Moment, type Percentiles } from '../health-log.js';
import { nameText } from '../keys.js';
import { Metrics, type Sample } from '../metrics.js';
import { Plot } from '../plot.js';
import { Wrapped } from '../wrapped.js';

interface Status {
  readonly header: { readonly member_id: string; readonly revision?: string };
  readonly version: string;
  readonly leader?: string;
  readonly raftTerm?: string;
  readonly dbSize?: string;
  readonly dbSizeInUse?: string;
  readonly dbSizeQuota?: string;
}

interface Member {
  readonly ID: string;
  readonly name?: string;
  readonly peerURLs?: readonly string[];
  readonly clientURLs?: readonly string[];
  readonly isLearner?: boolean;
}

interface Health {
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
  return { status, members, log };
}

interface Shown {
  readonly health: Health;
  readonly report: Report | undefined;
}

export function HealthView({ report }: Pick<Shown, 'report'>) {
  const [log] = useState(() => new HealthLog());
  const { answer: health, error } = usePolled('', (signal) => ask(log, signal));
  return (
    <>
      <h1>Health</h1>
      {error !== undefined && <Problem error={error} />}
      {health === undefined ? (
        error === undefined && <p class="soft">Loading…</p>
      ) : (
        <>
          <Summary health={health} report={report} />
          <Members health={health} report={report} />
          <Plots moments={health.log.moments} />
        </>
      )}
    </>
  );
}

function Summary({ health: { status, members, log }, report }: Shown) {
  const leader = members.find(({ ID }) => ID === status.leader);
  const isLeader = status.leader === status.header.member_id;
  const isAlone = members.length === 1;
  const checksNote = isLeader ? 'since this member started' : 'run by the leader';
  const inUse = Number(status.dbSizeInUse ?? 0);
  const quota = Number(status.dbSizeQuota ?? 0);
  const samples = (name: string) => log.latest?.samples(name) ?? [];
  const figure = (name: string) => samples(name)[0]?.value;
  const alarms = [
    ...new Set(samples('etcd_debugging_server_alarms').map(({ labels }) => labels.alarm_type)),
  ];
  const witness = samples('kvorum_witness_state').find(({ value }) => value === 1)?.labels.state;
  const behind = figure('kvorum_backup_behind_seconds');
  const found = (report?.findings ?? []).map(({ name = '' }) => name);
  const has = (...names: FindingName[]): boolean => names.some((name) => found.includes(name));
  const troubleOf = (part: string) =>
    found.find((name) => name.startsWith(part))?.slice(part.length);
  const backup = troubleOf('backup_');
  const scrubbed = figure('kvorum_scrub_progress_ratio') ?? 0;
  return (
    <dl class="tiles">
      <Tile name="Leader" isBad={has('no_quorum', 'no_leader')}>
        {leader === undefined ? 'none' : nameText(leader.name ?? leader.ID)}
        <small>term {status.raftTerm ?? 0}</small>
      </Tile>
      <Tile name="Alarms" isBad={has('store_full', 'data_corrupt')}>
        {alarms.length === 0 ? 'none' : alarms.join(', ')}
      </Tile>
      {/* Unlike in etcd, the quota limits the size in use, not the size on disk. */}
      <Tile name="DB size in use" isBad={has('quota_low', 'memory_quota_low')}>
        {sizeText(inUse)}
        {quota > 0 && (
          <>
            <small>of {sizeText(quota)} quota</small>
            <meter value={inUse} max={quota} high={0.8 * quota} aria-label="Quota used" />
          </>
        )}
        <small>{sizeText(Number(status.dbSize ?? 0))} on disk</small>
      </Tile>
      <Tile name="Revision">{countText(Number(status.header.revision ?? 0))}</Tile>
      <Tile name="Backup" isBad={backup !== undefined}>
        {backup ?? (behind === undefined ? 'off' : 'running')}
        {behind !== undefined && <small>lag {countText(Math.round(behind))} s</small>}
      </Tile>
      <Tile name="Checksum scrub" isBad={has('scrub_failing')}>
        {scrubbed === 0 ? 'not started' : `${Math.floor(100 * scrubbed)}% verified`}
      </Tile>
      <Tile name="Corruption checks" isBad={has('comparison_failing')}>
        {isLeader && !isAlone
          ? `${countText(figure('kvorum_state_checks_total') ?? 0)} passed`
          : '–'}
        <small>{isAlone ? 'no other member to compare with' : checksNote}</small>
      </Tile>
      <Tile name="Store repairs" isBad={has('store_repaired')}>
        {countText(figure('kvorum_store_repairs_total') ?? 0)}
      </Tile>
      {witness !== undefined && (
        <Tile name="Witness" isBad={troubleOf('witness_') !== undefined}>
          {witness}
        </Tile>
      )}
    </dl>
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

function Members({ health, report }: Shown) {
  const { status, members, log } = health;
  const seen = ({ ID }: Member) => report?.members?.find(({ id }) => id === ID);
  const isLost = (member: Member): boolean =>
    seen(member) !== undefined && seen(member)?.reached !== true;
  const absenceOf = (member: Member): string =>
    seen(member)?.out_of_service ? 'out of service' : 'unreachable';
  return (
    <section aria-labelledby="members">
      <h2 id="members">Members</h2>
      <div class="panel scrolls">
        <table class="members cards">
          <thead>
            <tr>
              <th>Name</th>
              <th>Role</th>
              <th>Raft lag</th>
              <th>Version</th>
              <th>Client URLs</th>
              <th>ID</th>
            </tr>
          </thead>
          <tbody>
            {members.map((member) => (
              <tr key={member.ID} class={isLost(member) ? 'bad' : ''}>
                <td>
                  {nameText(member.name ?? '') || 'not started'}
                  {member.ID === status.header.member_id && <small> (this member)</small>}
                </td>
                <td data-title="Role">
                  {isLost(member) ? absenceOf(member) : roleOf(member, status)}
                </td>
                <td data-title="Raft lag">
                  {isLost(member) ? '–' : lagText(member, status, log.latest)}
                </td>
                <td data-title="Version">{nameText(seen(member)?.release ?? '–')}</td>
                <td data-title="Client URLs">
                  <span>
                    <Wrapped text={(member.clientURLs ?? []).map(nameText).join(' ')} />
                  </span>
                </td>
                <td data-title="ID">
                  <span class="code id">{hexId(member)}</span>
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      <LeaderNote health={health} report={report} />
    </section>
  );
}

/** On a follower or learner: the way to the leader's web UI, or why there is no link. */
function LeaderNote({ health: { status, members }, report }: Shown) {
  const leader = members.find(({ ID }) => ID === status.leader);
  const own = members.find(({ ID }) => ID === status.header.member_id);
  if (leader === undefined || own === undefined || leader === own) return null;
  const seen = ({ ID }: Member) => report?.members?.find(({ id }) => id === ID);
  const urlsOf = (member: Member) => ({
    peerUrls: member.peerURLs ?? [],
    clientUrls: member.clientURLs ?? [],
    uiUrls: seen(member)?.ui_urls ?? [],
  });
  const name = nameText(leader.name ?? hexId(leader));
  const link = leaderLink(urlsOf(leader), urlsOf(own), location.href);
  const whyNoLink = (): string => {
    if (report?.restricted === true) return 'The link to its web UI requires the root role.';
    // Without a release, the leader has not answered this member yet.
    if (seen(leader)?.release === undefined) return '';
    const listening = urlsOf(leader).uiUrls.map(nameText).join(', ');
    if (listening === '') return `${name} reports no address of a web UI.`;
    return `Its web UI listens on ${listening} on the host of ${name}; you may need a tunnel.`;
  };
  return (
    <p class="note leader">
      Only the leader reports Raft lag.{' '}
      {link === undefined ? whyNoLink() : <a href={link}>Open the leader's web UI ({name})</a>}
    </p>
  );
}

function roleOf({ ID, isLearner }: Member, { leader }: Status): string {
  if (ID === leader) return 'leader';
  if (isLearner === true) return 'learner';
  return leader === undefined ? 'no leader' : 'follower';
}

const hexId = ({ ID }: Member): string => BigInt(ID).toString(16);

/** The committed entries that a member lacks. Only the leader knows it. */
function lagText(member: Member, status: Status, metrics: Metrics | undefined): string {
  if (status.leader === undefined || member.ID === status.leader) return '–';
  const id = hexId(member);
  const isOf = ({ labels }: Sample): boolean => labels.Remote === id;
  const lag = metrics?.samples('kvorum_network_peer_lag_entries').find(isOf)?.value;
  return lag === undefined ? '–' : countOf(lag, 'entry', 'entries');
}

function Plots({ moments }: { readonly moments: readonly Moment[] }) {
  const times = moments.map(({ atSeconds }) => atSeconds);
  const percentiles = (of: (moment: Moment) => Percentiles) => [
    { name: 'p50', values: moments.map((moment) => of(moment).p50) },
    { name: 'p99', values: moments.map((moment) => of(moment).p99) },
  ];
  return (
    <section aria-labelledby="plots">
      <h2 id="plots">Metrics of this member</h2>
      <p class="note">Sampled while this view is open; the last 15 minutes are kept.</p>
      <div class="plots">
        <Plot
          title="RPC rate (ops/s)"
          times={times}
          lines={[
            { name: 'Range', values: moments.map((moment) => moment.readsPerSecond) },
            {
              name: 'Put, DeleteRange, Txn',
              values: moments.map((moment) => moment.writesPerSecond),
            },
          ]}
          show={rateText}
        />
        <Plot
          title="Write latency"
          times={times}
          lines={percentiles(({ writeSeconds }) => writeSeconds)}
          show={secondsText}
        />
        <Plot
          title="WAL fsync duration"
          times={times}
          lines={percentiles(({ fsyncSeconds }) => fsyncSeconds)}
          show={secondsText}
        />
      </div>
    </section>
  );
}

const rateText = (rate: number): string => countText(Number(rate.toFixed(rate < 10 ? 1 : 0)));
