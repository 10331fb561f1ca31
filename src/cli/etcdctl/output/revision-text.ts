import type { RevisionSummary } from '../../../proto/generated/kvorumpb.js';
import { groupDigits, showKey } from './columns.js';

export type RevisionChanges = Pick<RevisionSummary, 'revision' | 'puts' | 'deletions' | 'firstKey'>;

/** Such as `214 keys deleted: /shop/a, …`. */
export function changesText({ puts, deletions, firstKey }: RevisionChanges): string {
  const part = (count: number, what: string): string[] =>
    count === 0 ? [] : [`${groupDigits(count)} ${count === 1 ? 'key' : 'keys'} ${what}`];
  const counts = [...part(deletions, 'deleted'), ...part(puts, 'written')].join(', ');
  return `${counts}: ${showKey(firstKey)}${puts + deletions > 1 ? ', …' : ''}`;
}
