import { basename, dirname } from 'node:path';
import { withSlashes } from '../support/platforms.js';
import { type Node, SimDirectory, type SimFile, systemError } from './files.js';

/** On Windows, a resolved path begins with one. */
const DRIVE = /^[a-z]:/i;

/** Files and directories in memory, by their paths. */
export class FileTree {
  readonly root = new SimDirectory();

  /** The node at a path, or undefined. */
  find(path: string): Node | undefined {
    let node: Node | undefined = this.root;
    for (const name of withSlashes(path).replace(DRIVE, '').split('/')) {
      if (name === '') continue;
      node = node?.kind === 'directory' ? node.get(name) : undefined;
    }
    return node;
  }

  directory(path: string): SimDirectory {
    const node = this.find(path);
    if (node?.kind !== 'directory') throw systemError('ENOENT', path);
    return node;
  }

  file(path: string): SimFile {
    const node = this.find(path);
    if (node?.kind !== 'file') throw systemError('ENOENT', path);
    return node;
  }
}

/** The calls of a `Disk` that concern names. A subclass decides when a change happens, and whether it fails. */
export abstract class TreeDisk {
  protected readonly tree: FileTree;

  constructor(tree: FileTree) {
    this.tree = tree;
  }

  protected abstract change(
    directory: string,
    change: (entries: Map<string, Node>) => void,
  ): Promise<void>;

  async exists(path: string): Promise<boolean> {
    return this.tree.find(path) !== undefined;
  }

  async fileSizeBytes(path: string): Promise<number> {
    return this.tree.file(path).sizeBytes;
  }

  async writtenUnixMs(path: string): Promise<number | undefined> {
    const node = this.tree.find(path);
    return node?.kind === 'file' ? node.writtenUnixMs : undefined;
  }

  async isLocked(): Promise<boolean> {
    return false;
  }

  async readDirectory(path: string): Promise<string[]> {
    return this.tree.directory(path).names;
  }

  async makeDirectory(path: string): Promise<void> {
    if (this.tree.find(path)?.kind === 'directory') return;
    await this.change(dirname(path), (entries) => entries.set(basename(path), new SimDirectory()));
  }

  async link(): Promise<void> {
    throw new Error('not simulated: links');
  }

  async rename(from: string, to: string): Promise<void> {
    await this.change(dirname(from), (entries) => {
      const node = entries.get(basename(from));
      if (node === undefined) throw systemError('ENOENT', from);
      const target = this.tree.directory(dirname(to));
      entries.delete(basename(from));
      if (dirname(from) === dirname(to)) entries.set(basename(to), node);
      // A loss of power can undo the change of either directory alone.
      else target.change((others) => others.set(basename(to), node));
    });
  }

  async remove(path: string): Promise<void> {
    await this.change(dirname(path), (entries) => {
      if (!entries.delete(basename(path))) throw systemError('ENOENT', path);
    });
  }

  async removeTree(path: string): Promise<void> {
    if (this.tree.find(path) !== undefined) await this.remove(path);
  }
}
