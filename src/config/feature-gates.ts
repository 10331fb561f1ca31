import { FlagValueError, goQuote, parseGoBoolean } from '../base/go/text.js';
import { didYouMean } from '../base/spelling.js';
import { AdvisedValueError } from './errors.js';

/** The server's feature gates, with the maturity and default of etcd 3.7. */
const GATES = {
  CompactHashCheck: { stage: 'ALPHA', enabled: false },
  FastLeaseKeepAlive: { stage: 'BETA', enabled: true },
  InitialCorruptCheck: { stage: 'ALPHA', enabled: false },
  LeaseCheckpoint: { stage: 'ALPHA', enabled: false },
  LeaseCheckpointPersist: { stage: 'ALPHA', enabled: false },
  PriorityRequest: { stage: 'ALPHA', enabled: false },
  SetMemberLocalAddr: { stage: 'ALPHA', enabled: false },
  StopGRPCServiceOnDefrag: { stage: 'ALPHA', enabled: false },
  TxnModeWriteWithSharedBuffer: { stage: 'BETA', enabled: true },
} as const;

export type FeatureGate = keyof typeof GATES;

/** Gates that have no effect in this server, with the reason. */
const NOT_NEEDED: Readonly<Partial<Record<FeatureGate, string>>> = {
  FastLeaseKeepAlive: 'renewing a known lease never has to wait',
  LeaseCheckpointPersist: 'checkpoints are persisted anyway',
  TxnModeWriteWithSharedBuffer: 'transactions read the store directly and copy no buffer',
};

/**
 * Gates of future etcd versions. They are accepted, so that command lines for those versions work,
 * but have no effect: here reads and writes always continue during defragmentation, and Raft never
 * waits for the WAL.
 */
const ACCEPTED: ReadonlySet<string> = new Set(['NonBlockingDefrag', 'RaftAsyncStorageWrites']);

export const FEATURE_GATES = Object.keys(GATES) as FeatureGate[];

/** The gates that were set, by name. `AllAlpha` and `AllBeta` change all other gates of that stage. */
export type GateSettings = Readonly<Record<string, boolean>>;

function isKnown(name: string): boolean {
  return name === 'AllAlpha' || name === 'AllBeta' || name in GATES;
}

/**
 * Parses `A=true,B=false` and adds it to `previous`.
 * @throws FlagValueError with etcd's reason
 */
export function parseGates(list: string, previous: GateSettings): GateSettings {
  const settings: Record<string, boolean> = { ...previous };
  for (const item of list.split(',')) {
    if (item === '') continue;
    const equals = item.indexOf('=');
    const name = (equals < 0 ? item : item.slice(0, equals)).trim();
    if (equals < 0) throw new FlagValueError(`missing bool value for ${name}`);
    const text = item.slice(equals + 1).trim();
    const value = parseGoBoolean(text);
    if (value === undefined) {
      const cause = `strconv.ParseBool: parsing ${goQuote(text)}: invalid syntax`;
      throw new FlagValueError(`invalid value of ${name}=${text}, err: ${cause}`);
    }
    if (ACCEPTED.has(name)) continue;
    if (!isKnown(name)) {
      const advice = didYouMean(name, FEATURE_GATES);
      throw new AdvisedValueError(`unrecognized feature gate: ${name}`, advice);
    }
    settings[name] = value;
  }
  return settings;
}

/** The effective state of every gate. */
export function resolveGates(settings: GateSettings): Readonly<Record<FeatureGate, boolean>> {
  const resolve = (name: FeatureGate): boolean => {
    const { stage, enabled } = GATES[name];
    const ofStage = settings[stage === 'ALPHA' ? 'AllAlpha' : 'AllBeta'];
    return settings[name] ?? ofStage ?? enabled;
  };
  return {
    CompactHashCheck: resolve('CompactHashCheck'),
    FastLeaseKeepAlive: resolve('FastLeaseKeepAlive'),
    InitialCorruptCheck: resolve('InitialCorruptCheck'),
    LeaseCheckpoint: resolve('LeaseCheckpoint'),
    LeaseCheckpointPersist: resolve('LeaseCheckpointPersist'),
    PriorityRequest: resolve('PriorityRequest'),
    SetMemberLocalAddr: resolve('SetMemberLocalAddr'),
    StopGRPCServiceOnDefrag: resolve('StopGRPCServiceOnDefrag'),
    TxnModeWriteWithSharedBuffer: resolve('TxnModeWriteWithSharedBuffer'),
  };
}

/** For each gate that was changed but has no effect here: the reason. */
export function gatesNotNeeded(settings: GateSettings): string[] {
  return FEATURE_GATES.flatMap((name) => {
    const reason = NOT_NEEDED[name];
    const isMoved = (settings[name] ?? GATES[name].enabled) !== GATES[name].enabled;
    return reason === undefined || !isMoved ? [] : [`${name} is not needed: ${reason}`];
  });
}

/** Help lines, one per gate, with stage and default. */
export function describeGates(): string[] {
  return FEATURE_GATES.map((name) => {
    const { stage, enabled } = GATES[name];
    return `${name}=true|false (${stage} - default=${enabled})`;
  });
}

/** All gates with their stage, and the two that control a whole stage. */
export function describeFeatures(
  gates: Readonly<Record<FeatureGate, boolean>>,
): { readonly name: string; readonly stage: string; readonly isEnabled: boolean }[] {
  const features = FEATURE_GATES.map((name) => ({
    name: name as string,
    stage: GATES[name].stage as string,
    isEnabled: gates[name],
  }));
  const ofStage = (name: string, stage: string) => ({
    name,
    stage,
    isEnabled: false,
  });
  return [ofStage('AllAlpha', 'ALPHA'), ofStage('AllBeta', 'BETA'), ...features];
}
