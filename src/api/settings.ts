import { Inspect, SettingsRequest, SettingsResponse } from '../proto/generated/kvorumpb.js';
import type { Init } from '../proto/wire.js';
import type { RpcMethod } from '../transport/index.js';
import { unary } from './rpc.js';

export type ReportedSettings = Init<SettingsResponse>;

/** Only for the role root, who may add members: paths and the backup's URL are not a tenant's business. */
export function settingsMethod(settings: ReportedSettings): RpcMethod {
  return unary(Inspect.methods.settings.path, 'admin', (bytes, reply) => {
    SettingsRequest.decode(bytes);
    reply(null, SettingsResponse.encode(settings));
  });
}
