import type { Config } from 'kvorum/embed' with { 'resolution-mode': 'import' };

export function greet(url: string | undefined): Promise<void>;
export const FREE_PORTS: Pick<Config, 'listenClientUrls' | 'listenPeerUrls'>;
