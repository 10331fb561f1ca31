import {
  ClusterMemberAttrSetRequest,
  ClusterVersionSetRequest,
} from '../../proto/generated/membershippb.js';
import { type InternalRequest, NOBODY, RequestKind } from '../../proto/internal-request.js';
import { encodeLegacyPut, type LegacyRequest } from '../../proto/legacy-request.js';

const ATTRIBUTES_PATH = /^\/0\/members\/([0-9a-f]{1,16})\/attributes$/;
const VERSION_PATH = '/0/version';

/**
 * Converts a request to etcd's old v2 store to a current request. Undefined if it has no effect any more:
 * only requests about the cluster itself are still supported.
 */
export function translateLegacyRequest(legacy: LegacyRequest): InternalRequest | undefined {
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

/** The reverse: publishes a member's name and URLs in the form that members before 3.5 understand. */
export function encodeLegacyAttributes(
  { memberId, memberAttributes }: ClusterMemberAttrSetRequest,
  idPrefix: number,
  idSuffix: number,
): Buffer {
  const { name = '', clientUrls = [] } = memberAttributes ?? {};
  const value = JSON.stringify({ name, clientURLs: clientUrls });
  const path = `/0/members/${memberId.toString(16)}/attributes`;
  return encodeLegacyPut(path, value, idPrefix, idSuffix);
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
