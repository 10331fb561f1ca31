/** TLS cannot be set up, or a connection was refused. The message gives the reason in Go's wording. */
export class TlsError extends Error {
  override readonly name = 'TlsError';
  /** The paths of the files that cannot be used, if they are the reason. */
  readonly files: readonly string[];

  constructor(message: string, options?: ErrorOptions & { readonly files?: readonly string[] }) {
    super(message, options);
    this.files = options?.files ?? [];
  }
}

/** Adds the file that is at fault to the errors of `read`, which Go's wording leaves out. */
export function inFile<Result>(path: string, read: () => Result): Result {
  try {
    return read();
  } catch (error) {
    throw error instanceof TlsError
      ? new TlsError(`${error.message} (${path})`, { cause: error, files: [path] })
      : error;
  }
}
