import { CallCredentials, ChannelCredentials, type experimental } from '@grpc/grpc-js';
import { type Dialer, secured } from './tls/dialer.js';

/** TLS for a client of grpc-js, whose own credentials leave the check of servers to OpenSSL. */
export class DialerCredentials extends ChannelCredentials {
  readonly #dial: Dialer;

  constructor(dial: Dialer) {
    super();
    this.#dial = dial;
  }

  _isSecure(): boolean {
    return true;
  }

  _equals(other: ChannelCredentials): boolean {
    return other === this;
  }

  _createSecureConnector(): experimental.SecureConnector {
    return {
      connect: async (socket) => ({
        socket: await secured(this.#dial({ socket, ALPNProtocols: ['h2'] })),
        secure: true,
      }),
      waitForReady: () => Promise.resolve(),
      getCallCredentials: () => CallCredentials.createEmpty(),
      destroy: () => {},
    };
  }
}
