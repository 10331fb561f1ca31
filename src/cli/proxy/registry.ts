import type { Program } from '../framework/command.js';
import type { ProxyContext } from './process.js';

export const PROXIES: Program<ProxyContext> = {
  name: 'etcd',
  summary: 'Proxies in front of a cluster',
  groups: [
    {
      title: 'Available Commands:',
      commands: {
        gateway: {
          summary: 'forwards TCP connections',
          load: async () => (await import('./gateway.js')).gatewayCommands,
        },
        'grpc-proxy': {
          summary: 'answers gRPC calls',
          load: async () => (await import('./grpc-proxy.js')).grpcProxyCommands,
        },
      },
    },
  ],
  globalOptions: [],
  optionsHint: '',
  describes: true,
};
