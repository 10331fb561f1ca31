import { channel } from 'node:diagnostics_channel';

export interface DecodedHeader {
  readonly name: string;
  readonly value: string;
}

/**
 * Publishes the header fields of each HTTP/2 request, as `readonly DecodedHeader[]`. There are subscribers
 * only when somebody debugs a client: see `src/daemon/header-trace.ts`.
 */
export const requestHeaders = channel('kvorum:http2:request-headers');
