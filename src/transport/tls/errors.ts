/** TLS cannot be set up, or a connection was refused. The message gives the reason in Go's wording. */
export class TlsError extends Error {
  override readonly name = 'TlsError';
}

/** Adds the file that is at fault to the errors of `read`, which Go's wording leaves out. */
export function inFile<Result>(path: string, read: () => Result): Result {
  try {
    return read();
  } catch (error) {
    throw error instanceof TlsError
      ? new TlsError(`${error.message} (${path})`, { cause: error })
      : error;
  }
}
