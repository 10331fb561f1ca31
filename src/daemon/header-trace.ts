import { type DecodedHeader, requestHeaders } from '../base/request-headers.js';
import type { Environment } from '../config/index.js';

/**
 * Header names that may contain secrets. The pattern is broad, because a refused request may have any header
 * names.
 */
const SECRET_HEADER = /^(?!:).*(?:auth|token|passw|secret|cookie)/i;

/**
 * Prints the header fields of clients' requests if the environment has `GODEBUG=http2debug=2`, in the same
 * format as etcd. Unlike etcd, it omits tokens.
 */
export function traceHeaders(environment: Environment, write: (line: string) => void): void {
  if (!(environment.GODEBUG ?? '').split(',').includes('http2debug=2')) return;
  requestHeaders.subscribe((message) => {
    for (const { name, value } of message as readonly DecodedHeader[]) {
      const shown = SECRET_HEADER.test(name) ? '(hidden)' : value;
      const field = `${JSON.stringify(name)} = ${JSON.stringify(shown)}`;
      write(`http2: decoded hpack field header field ${field}\n`);
    }
  });
}
