import { Inspect, SettingsRequest, SettingsResponse } from '../proto/generated/kvorumpb.js';
import type { Init } from '../proto/wire.js';
import type { RpcMethod } from '../transport/index.js';
import { unary } from './rpc.js';

export type ReportedSettings = Init<SettingsResponse>;

/**
 * Only the root role, which may add members, may read the settings: tenants must not see paths or the
 * backup's URL.
 */
export function settingsMethod(settings: ReportedSettings): RpcMethod {
  return unary(Inspect.methods.settings.path, 'admin', (bytes, reply) => {
    SettingsRequest.decode(bytes);
    reply(null, SettingsResponse.encode(settings));
  });
}
