import { spawn } from 'node:child_process';
import { devNull } from 'node:os';
import type { TestContext } from 'node:test';
import { S3 } from '@aws-sdk/client-s3';
import type { Cleanup } from '../support/cleanup.js';
import { makeTemporaryDirectory, removeDirectory } from '../support/directories.js';
import { freePorts } from '../support/ports.js';
import { requireProgram } from '../support/programs.js';

const accessKeyId = 'somebody';
const secretAccessKey = 'some secret';

/** Switches off the sources of credentials that a test does not set up itself. */
export const NO_CREDENTIALS = {
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_CONFIG_FILE: devNull,
  AWS_SHARED_CREDENTIALS_FILE: devNull,
};

/** The SDK itself, to prepare a bucket or look into it. */
export function sdkAt(endpoint: string): S3 {
  return new S3({
    endpoint,
    credentials: { accessKeyId, secretAccessKey },
    region: 'us-east-1',
    forcePathStyle: true,
  });
}

/**
 * Starts an S3 server with the bucket `backups`; returns the variables that lead there. Undefined after the test was
 * skipped, because there is no such server on this machine.
 */
export async function startS3Server(
  context: TestContext,
): Promise<Record<string, string> | undefined> {
  const program = requireProgram(context, 'minio');
  return program === undefined ? undefined : startMinio(context, program);
}

/** The same outside a test. */
async function startMinio(cleanup: Cleanup, program: string): Promise<Record<string, string>> {
  const [port = 0] = await freePorts(1);
  const directory = makeTemporaryDirectory();
  const server = spawn(
    program,
    ['server', '--quiet', '--address', `127.0.0.1:${port}`, directory],
    {
      stdio: 'ignore',
      env: {
        ...process.env,
        MINIO_ROOT_USER: accessKeyId,
        MINIO_ROOT_PASSWORD: secretAccessKey,
        MINIO_BROWSER: 'off',
        MINIO_UPDATE: 'off',
      },
    },
  );
  const ended = new Promise((resolve) => server.once('exit', resolve));
  cleanup.after(async () => {
    server.kill('SIGKILL');
    await ended;
    removeDirectory(directory);
  });
  const endpoint = `http://127.0.0.1:${port}`;
  const client = sdkAt(endpoint);
  const createBucket = () =>
    client.createBucket({ Bucket: 'backups' }).then(
      () => true,
      (error: Error) => error.name === 'BucketAlreadyOwnedByYou',
    );
  while (!(await createBucket())) {
    if (server.exitCode !== null) throw new Error('the S3 server does not start');
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  return {
    ...NO_CREDENTIALS,
    AWS_ENDPOINT_URL: endpoint,
    AWS_ACCESS_KEY_ID: accessKeyId,
    AWS_SECRET_ACCESS_KEY: secretAccessKey,
  };
}
