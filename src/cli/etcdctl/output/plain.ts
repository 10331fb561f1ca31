import type { ResponseHeader } from '../../../proto/generated/etcdserverpb.js';
import type { PlainResult } from './result.js';

/** The response in formats other than `simple`. If a view is missing, only the header is shown. */
export interface PlainViews {
  readonly json?: PlainResult['json'];
  readonly fields?: PlainResult['fields'];
}

/** Creates the result for the response of a method. */
export function plainResult<Response extends { header: ResponseHeader | undefined }>(
  response: Response,
  method: { readonly response: { encode(message: NoInfer<Response>): Uint8Array } },
  text: string,
  views: PlainViews = {},
): PlainResult {
  return {
    kind: 'plain',
    header: response.header,
    text,
    json: views.json ?? {},
    fields: views.fields,
    encoded: method.response.encode(response),
  };
}
