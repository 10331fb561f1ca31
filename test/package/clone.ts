/** What the tests of installing share: a clone that was never built, npm, and a first use. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Cleanup } from '../support/cleanup.js';
import { temporaryDirectory } from '../support/directories.js';
import { startMember } from '../support/member.js';
import { repositoryRoot } from '../support/repository.js';

/** For a machine that has a lot else to do: a build, and thousands of small files. */
const TIMEOUT_MS = 1_200_000;

/** The list of a package's files is the longest output. */
const MAX_OUTPUT_BYTES = 16 << 20;

/** What a workflow or an `npm test` above tells its scripts about this repository. */
const INHERITED =
  /^(?:npm_(?!config_)|npm_config_(?:\w*prefix|loglevel|allow_scripts)$|ETCD|GITHUB_|KVORUM_COMMIT|NODE_TEST_)/;

export interface Output {
  readonly stdout: string;
  readonly stderr: string;
}

/** A user's machine: a home for clones and projects, and a cache of npm that starts empty. */
export class Workshop {
  readonly directory: string;
  readonly environment: NodeJS.ProcessEnv;

  constructor(cleanup: Cleanup) {
    this.directory = temporaryDirectory(cleanup);
    const inherited = Object.entries(process.env).filter(([name]) => !INHERITED.test(name));
    this.environment = {
      ...Object.fromEntries(inherited),
      npm_config_cache: join(this.directory, 'cache'),
      npm_config_prefer_offline: 'true',
      npm_config_audit: 'false',
      npm_config_fund: 'false',
      npm_config_update_notifier: 'false',
    };
    // The runner has set these aside.
    this.environment.NODE_EXTRA_CA_CERTS ??= process.env.KVORUM_TEST_EXTRA_CA_CERTS;
  }

  /** Runs a program in a directory. Rejects, with its output, if it fails. */
  run(cwd: string, program: string, ...args: string[]): Promise<Output> {
    return promisify(execFile)(program, args, {
      cwd,
      env: this.environment,
      timeout: TIMEOUT_MS,
      maxBuffer: MAX_OUTPUT_BYTES,
    });
  }

  /** The registry that npm uses, for other package managers. From now on they trust what npm trusts. */
  async shareRegistry(): Promise<string> {
    const setting = async (name: string) =>
      (await this.run(this.directory, 'npm', 'config', 'get', name)).stdout.trim();
    const authorities = await setting('cafile');
    if (existsSync(authorities)) this.environment.NODE_EXTRA_CA_CERTS = authorities;
    return await setting('registry');
  }

  /** The sorted names in a package. */
  async entriesOf(file: string): Promise<string[]> {
    return (await this.run(this.directory, 'tar', '-tzf', file)).stdout.trim().split('\n').sort();
  }

  /** A new directory with a package.json. */
  project(name: string): string {
    const directory = join(this.directory, name);
    mkdirSync(directory);
    writeFileSync(join(directory, 'package.json'), JSON.stringify({ name, private: true }));
    return directory;
  }

  /** A repository with the files of this one, as they are now, and nothing that git ignores. */
  async clone(): Promise<string> {
    const directory = join(this.directory, 'clone');
    mkdirSync(directory);
    await this.run(directory, 'git', 'init', '--quiet');
    const list = ['ls-files', '-z', '--others', '--exclude-standard'];
    const { stdout } = await this.run(directory, 'git', `--work-tree=${repositoryRoot}`, ...list);
    for (const path of stdout.split('\0').filter((name) => name !== '')) {
      cpSync(join(repositoryRoot, path), join(directory, path));
    }
    await this.commit(directory);
    assert.ok(!existsSync(join(directory, 'dist')));
    return directory;
  }

  /** Commits all files of a repository; resolves to the hash. */
  async commit(directory: string): Promise<string> {
    const author = ['-c', 'user.name=test', '-c', 'user.email=test@example.com'];
    await this.run(directory, 'git', 'add', '--all');
    await this.run(
      directory,
      'git',
      ...author,
      'commit',
      '--allow-empty',
      '--no-gpg-sign',
      '-m',
      'All',
    );
    return (await this.run(directory, 'git', 'rev-parse', 'HEAD')).stdout.trim();
  }

  /** This `etcd` names the newest commit of the clone. */
  async assertCommit(etcd: string): Promise<void> {
    const head = await this.run(join(this.directory, 'clone'), 'git', 'rev-parse', 'HEAD');
    const { stdout } = await this.run(this.directory, etcd, '--version');
    assert.equal(/^Git SHA: (.+)/m.exec(stdout)?.[1], head.stdout.slice(0, 7));
  }

  /** Installs into a project; resolves to the path of `kvorum`. */
  async installLocally(spec: string, ...flags: string[]): Promise<Output & { program: string }> {
    const directory = this.project('local');
    const output = await this.run(directory, 'npm', 'install', spec, ...flags);
    return { ...output, program: join(directory, 'node_modules', '.bin', 'kvorum') };
  }

  /** Installs with a prefix of this workshop, and tries the result. */
  async tryGlobally(
    cleanup: Cleanup,
    spec: string,
    { prefix = 'global', name = 'kvorum', flags = [] as string[] } = {},
  ) {
    const directory = join(this.directory, prefix);
    const install = ['install', '--global', `--prefix=${directory}`, ...flags, spec];
    await this.run(this.directory, 'npm', ...install);
    await this.tryProgram(cleanup, join(directory, 'bin', 'kvorum'));
    await this.tryLibrary(join(directory, 'lib'), name);
  }

  /** Lets npx install and run the program, and tries what it has installed. */
  async tryNpx(cleanup: Cleanup, spec: string, ...flags: string[]): Promise<void> {
    const { stdout } = await this.run(this.directory, 'npx', '--yes', ...flags, spec, 'version');
    assert.match(stdout, /^kvorum \d/);
    const cache = join(this.directory, 'cache', '_npx');
    const directory = join(cache, ...readdirSync(cache));
    await this.tryProgram(cleanup, join(directory, 'node_modules', '.bin', 'kvorum'));
    await this.tryLibrary(directory);
  }

  /** The installed program serves a put and a get, which it also sends. */
  async tryProgram(cleanup: Cleanup, command: string): Promise<void> {
    const program = { command, leadingArguments: [], label: command };
    const member = await startMember(cleanup, { program });
    const kvorum = (...args: string[]) =>
      this.run(this.directory, command, ...args, `--endpoints=${member.clientUrl}`);
    assert.deepEqual(await kvorum('put', 'greeting', 'hello'), { stdout: 'OK\n', stderr: '' });
    assert.deepEqual(await kvorum('get', 'greeting'), { stdout: 'greeting\nhello\n', stderr: '' });
    await member.stop();
    // The AWS SDK is outside the bundles. This refusal comes after it is loaded, without a call.
    const listing = this.run(this.directory, command, 'backup', 'list', 's3://bucket?key');
    await assert.rejects(listing, /credentials belong in AWS_ACCESS_KEY_ID/);
  }

  /** `startServer()` serves a put and a get in a program that lies in `directory`. */
  async tryLibrary(directory: string, name = 'kvorum'): Promise<void> {
    const text = `
      import { startServer } from '${name}';
      const { url } = await startServer();
      const call = (name, body) =>
        fetch(url + '/v3/kv/' + name, { method: 'POST', body: JSON.stringify(body) })
          .then((response) => response.json());
      await call('put', { key: btoa('greeting'), value: btoa('hello') });
      console.log(atob((await call('range', { key: btoa('greeting') })).kvs[0].value));
    `;
    writeFileSync(join(directory, 'greeting.mjs'), text);
    const output = await this.run(directory, process.execPath, 'greeting.mjs');
    assert.deepEqual(output, { stdout: 'hello\n', stderr: '' });
  }
}
