/** The etcd release with which this server is compatible. Clients and test suites compare it as semver. */
export const SERVER_VERSION = '3.7.1';

/** Major and minor version: the version of the gRPC API and of a new cluster. */
export const API_VERSION = '3.7';

/** The commit that `--version` shows. scripts/build.mjs writes it into the compiled file. */
export const GIT_SHA: string = 'unknown';

/** This project's own version, as in package.json. */
export const KVORUM_VERSION = '0.7.0';

/** Whether a compiled file with these constants is of the running version and commit. */
export const isOfThisBuild = (code: string): boolean =>
  Object.entries({ GIT_SHA, KVORUM_VERSION }).every(([name, value]) =>
    ['"', "'"].some((quote) => code.includes(`${name} = ${quote}${value}${quote}`)),
  );

/** `3.7` for `3.7.0`, as etcd logs the version of a cluster. */
export const withoutPatch = (version: string): string => version.split('.', 2).join('.');
