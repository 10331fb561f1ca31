/** What etcd 3.4 accepts and etcd 3.7 refuses. Refusing it would lock its owners out at an upgrade. */
import type { LimitedLog } from '../../base/limited-log.js';
import type { Certificate } from './certificate.js';
import { type GeneralName, NameKind } from './extensions.js';
import { isUnmatchable } from './name-constraints.js';
import { hostOf } from './name-syntax.js';

export type WarningLog = Pick<LimitedLog, 'warn'>;

/** Logs the first such flaw in a valid chain, or in what was sent with it. */
export function warnAboutToleratedFlaw(
  chain: readonly Certificate[],
  sent: readonly Certificate[],
  log: WarningLog,
): void {
  const highestConstraint = chain.findLastIndex(
    ({ permittedNames }) => permittedNames !== undefined,
  );
  for (const [index, certificate] of [...chain, ...sent].entries()) {
    const reason = flawOf(certificate, index < highestConstraint);
    if (reason === undefined) continue;
    const { subject = '' } = certificate.x509;
    log.warn('etcd 3.7 refuses this certificate; replace it', { subject, reason });
    return;
  }
}

function flawOf(
  { hasNegativeSerial, names = [] }: Certificate,
  isConstrained: boolean,
): string | undefined {
  if (hasNegativeSerial) return 'negative serial number';
  const name = names.find(isConstrained ? isUnmatchable : isMalformedUri);
  return name && `malformed name ${JSON.stringify(name.bytes.toString())}`;
}

const isMalformedUri = ({ kind, bytes }: GeneralName): boolean =>
  kind === NameKind.uri && hostOf(bytes.toString()) === undefined;
