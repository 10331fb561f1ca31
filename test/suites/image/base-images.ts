/** Root directories that stand for the images which a Dockerfile begins with. */
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { repositoryRoot } from '../../support/repository.js';
import { npmDirectory, packageMirror, run } from './host.js';

/** What the slim images of Debian leave out too, or nobody misses. */
const LEFT_OUT = ['var/cache/apt', 'var/lib/apt/lists', 'usr/share/doc', 'usr/share/man'];

/** The Node that images get here: this one. */
export const NODE_VERSION = process.versions.node.replace(/\..*/, '');

/** Why an image that is built here would not be the Dockerfile's; empty if it would. */
export function imageObstacles(): string[] {
  const dockerfile = readFileSync(join(repositoryRoot, 'Dockerfile'), 'utf8');
  const [, wanted] = /^ARG NODE_VERSION=(\d+)$/m.exec(dockerfile) ?? [];
  if (wanted === NODE_VERSION) return [];
  return [`it needs the Dockerfile's Node.js ${wanted}, not ${process.version}`];
}

const librariesOfNode = (): string[] =>
  run('ldd', [process.execPath]).match(/(?<==> )\/\S+/g) ?? [];

export class BaseImages {
  readonly #directory: string;

  /** Base systems are kept in `directory`, and used again if they are there. */
  constructor(directory: string) {
    this.#directory = directory;
    mkdirSync(directory, { recursive: true });
  }

  /**
   * The root that an image name of the Docker library stands for: `debian:<suite>-slim` is a minimal
   * Debian; `node:<major>-<suite>-slim` has this machine's Node and npm on top.
   */
  root(image: string): string {
    const [, major, suite] = /^(?:debian|node:(\d+)):?-?([a-z]+)-slim$/.exec(image) ?? [];
    if (suite === undefined) throw new Error(`nothing here stands for the image ${image}`);
    return major === undefined ? this.#slim(suite) : this.#node(suite, major);
  }

  #debian(suite: string): string {
    return this.#once(`debian-${suite}`, (root) => {
      run('debootstrap', ['--variant=minbase', suite, root, packageMirror(suite)]);
      for (const path of LEFT_OUT) rmSync(join(root, path), { recursive: true, force: true });
      // What debootstrap has copied from this machine, and every container is given anew.
      for (const name of ['resolv.conf', 'hostname']) writeFileSync(join(root, 'etc', name), '');
    });
  }

  /**
   * The official Node is one file, and the Dockerfile copies only that. conda-forge's loads libraries
   * from `../lib`, so the base brings those.
   */
  #slim(suite: string): string {
    const base = this.#debian(suite);
    const libraries = librariesOfNode().filter((path) => path.includes('/bin/../lib/'));
    if (libraries.length === 0) return base;
    return this.#once(`debian-${suite}-${process.version}`, (root) => {
      copyTree(base, root);
      for (const path of libraries) copyFileSync(path, join(root, 'usr/local/lib', basename(path)));
      // Its OpenSSL looks for settings where it was installed. They may be missing, but not forbidden.
      chmodSync(join(root, 'root'), 0o755);
    });
  }

  #node(suite: string, major: string): string {
    if (NODE_VERSION !== major) {
      throw new Error(`the image wants Node ${major}, this is ${process.version}`);
    }
    const base = this.#slim(suite);
    return this.#once(`node-${suite}-${process.version}`, (root) => {
      copyTree(base, root);
      const local = join(root, 'usr', 'local');
      copyFileSync(process.execPath, join(local, 'bin', 'node'));
      // Node's image has it, a slim Debian does not.
      const library = librariesOfNode().find((path) => /^(\/usr)?\/lib.*\/libatomic/.test(path));
      if (library !== undefined) copyFileSync(library, join(root, library));
      mkdirSync(join(local, 'lib', 'node_modules'), { recursive: true });
      copyTree(npmDirectory(), join(local, 'lib', 'node_modules', 'npm'));
      symlinkSync('../lib/node_modules/npm/bin/npm-cli.js', join(local, 'bin', 'npm'));
    });
  }

  /** A root that is made only if it is not there, and is there only once it is complete. */
  #once(name: string, make: (root: string) => void): string {
    const root = join(this.#directory, name);
    if (existsSync(root)) return root;
    const unfinished = `${root}.unfinished-${process.pid}`;
    try {
      make(unfinished);
      // Another test may have made the same meanwhile.
      if (!existsSync(root)) renameSync(unfinished, root);
    } finally {
      run('rm', ['--recursive', '--force', '--one-file-system', unfinished]);
    }
    return root;
  }
}

/** Copies a directory with owners, modes, links and device files, to a path where nothing is. */
export function copyTree(from: string, to: string): void {
  run('cp', ['--archive', '--reflink=auto', '--no-target-directory', from, to]);
}
