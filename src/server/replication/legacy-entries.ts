import {
  ClusterMemberAttrSetRequest,
  ClusterVersionSetRequest,
} from '../../proto/generated/membershippb.js';
import {
  encodeInternalRequest,
  type InternalRequest,
  NOBODY,
  RequestKind,
} from '../../proto/internal-request.js';
import {
  appendLegacyRequest,
  encodeLegacyPut,
  type LegacyRequest,
} from '../../proto/legacy-request.js';

const ATTRIBUTES_PATH = /^\/0\/members\/([0-9a-f]{1,16})\/attributes$/;
const VERSION_PATH = '/0/version';

/** The requests that etcd before 3.5 has only in the legacy form. */
export type KindWithLegacyForm =
  typeof RequestKind.clusterVersionSet | typeof RequestKind.clusterMemberAttrSet;

/**
 * Converts a request to etcd's old v2 store to a current request. Undefined if it has no effect any more:
 * only requests about the cluster itself are still supported.
 */
export function translateLegacyRequest(
  legacy: Pick<LegacyRequest, 'method' | 'path' | 'value' | 'idPrefix' | 'idSuffix'>,
): InternalRequest | undefined {
  const { method, path, value, idPrefix, idSuffix } = legacy;
  if (method !== 'PUT') return undefined;
  if (path === VERSION_PATH) {
    const body = ClusterVersionSetRequest.encode({ ver: value });
    return { kind: RequestKind.clusterVersionSet, body, idPrefix, idSuffix, requester: NOBODY };
  }
  const [, id] = ATTRIBUTES_PATH.exec(path) ?? [];
  if (id === undefined) return undefined;
  const memberAttributes = parseAttributes(value);
  const body = ClusterMemberAttrSetRequest.encode({
    memberId: BigInt(`0x${id}`),
    memberAttributes,
  });
  return { kind: RequestKind.clusterMemberAttrSet, body, idPrefix, idSuffix, requester: NOBODY };
}

/**
 * Encodes an entry that says the same in both forms, for a cluster whose members may run any release.
 * etcd 3.4 crashes for good on the current form alone, and 3.7 on the legacy form alone. Given both, etcd
 * up to 3.6 applies the legacy form and later ones skip it.
 */
export function encodeInBothForms(
  request: InternalRequest & { readonly kind: KindWithLegacyForm },
): Buffer {
  const { kind, body, idPrefix, idSuffix, requester } = request;
  const { path, value } = legacyForm(kind, body);
  return appendLegacyRequest(
    encodeInternalRequest(kind, body, idPrefix, idSuffix, requester),
    encodeLegacyPut(path, value, idPrefix, idSuffix),
  );
}

function legacyForm(kind: KindWithLegacyForm, body: Buffer): { path: string; value: string } {
  if (kind === RequestKind.clusterVersionSet) {
    return { path: VERSION_PATH, value: ClusterVersionSetRequest.decode(body).ver };
  }
  const { memberId, memberAttributes } = ClusterMemberAttrSetRequest.decode(body);
  const { name = '', clientUrls = [] } = memberAttributes ?? {};
  return {
    path: `/0/members/${memberId.toString(16)}/attributes`,
    value: JSON.stringify({ name, clientURLs: clientUrls }),
  };
}

/** Throws SyntaxError if no member could have written the text. */
function parseAttributes(text: string): { name: string; clientUrls: string[] } {
  const parsed: unknown = JSON.parse(text);
  if (typeof parsed !== 'object' || parsed === null) throw new SyntaxError('not attributes');
  const fields = new Map<string, unknown>(Object.entries(parsed));
  const name = fields.get('name');
  const urls = fields.get('clientURLs');
  return {
    name: typeof name === 'string' ? name : '',
    clientUrls: Array.isArray(urls) ? urls.map(String) : [],
  };
}
