import type { ConfState } from '../../raft/index.js';

/** The key in the meta bucket under which the configuration is stored. */
export const CONF_STATE_KEY = Buffer.from('confState');

/** Encodes that record: etcd's JSON with ids as plain numbers, and without empty lists. */
export function confStateJson(state: ConfState): Buffer {
  const parts: string[] = [];
  const addList = (name: string, ids: readonly bigint[]): void => {
    if (ids.length > 0) parts.push(`"${name}":[${ids.join(',')}]`);
  };
  addList('voters', state.voters);
  addList('learners', state.learners);
  addList('voters_outgoing', state.votersOutgoing);
  addList('learners_next', state.learnersNext);
  parts.push(`"auto_leave":${state.autoLeave}`);
  return Buffer.from(`{${parts.join(',')}}`);
}

/**
 * Decodes JSON written by {@link confStateJson} or by etcd. Throws SyntaxError if it is not a configuration.
 */
export function parseConfState(json: Buffer): ConfState {
  // Quote the ids, because JSON.parse would round them.
  const parsed: unknown = JSON.parse(json.toString('utf8').replace(/([[,]\s*)(\d+)/g, '$1"$2"'));
  if (typeof parsed !== 'object' || parsed === null) throw new SyntaxError('not a configuration');
  const fields = new Map<string, unknown>(Object.entries(parsed));
  const ids = (name: string): bigint[] => {
    const list = fields.get(name) ?? [];
    if (!Array.isArray(list)) throw new SyntaxError(`${name} is not a list`);
    return list.map((id: unknown) => BigInt(String(id)));
  };
  return {
    voters: ids('voters'),
    learners: ids('learners'),
    votersOutgoing: ids('voters_outgoing'),
    learnersNext: ids('learners_next'),
    autoLeave: fields.get('auto_leave') === true,
  };
}
