/** Data from another member that violates the protocol. */
export class PeerProtocolError extends Error {
  override readonly name: string = 'PeerProtocolError';
}

/** The length or the number of entries of a frame exceeds the limit. The text is etcd's. */
export class FrameTooLargeError extends PeerProtocolError {
  override readonly name = 'FrameTooLargeError';

  constructor() {
    super('rafthttp: error limit exceeded');
  }
}

/** The data ended within a frame. The text is Go's. */
export class FrameTruncatedError extends PeerProtocolError {
  override readonly name = 'FrameTruncatedError';

  constructor() {
    super('unexpected EOF');
  }
}

/** A request to another member failed: no connection, a timeout, or an unexpected response. */
export class PeerRequestError extends Error {
  override readonly name = 'PeerRequestError';
  /** The status of the response, if there was one. */
  readonly status: number | undefined;
  /** The body of the response, without the line break at the end of Go's errors. */
  readonly body: string;

  constructor(message: string, status?: number, body = '') {
    super(message);
    this.status = status;
    this.body = body;
  }
}

/** The text is not a valid peer URL. */
export class PeerUrlError extends Error {
  override readonly name = 'PeerUrlError';
}
