import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { COMMIT, type Programs, programs } from './release-scripts.js';

type Flag = (name: string) => string;

const read = (path: string): string => readFileSync(path, 'utf8');

function fail(text: string): never {
  throw new Error(text);
}

/** Stands for docker, helm, npm and gh, and keeps what they would have published. */
export class MockRegistries {
  readonly commands: string[] = [];
  /** By name and tag: the files that an image was loaded from. */
  readonly images = new Map<string, string[]>();
  /** By the name of the file: its content. The chart is here too. */
  readonly packages = new Map<string, string>();
  page: { isDraft: boolean; notes: string; files: Map<string, string> } | undefined;
  /** This command fails, before or after it has had its effect. */
  failure: { index: number; hasEffect: boolean } | undefined;
  readonly programs: Programs = { ...programs, run: (command) => this.#run(command) };
  readonly #localImages = new Map<string, string>();
  #loaded = '';

  #run(command: string[]): string {
    const index = this.commands.push(command.join(' ')) - 1;
    if (index !== this.failure?.index) return this.#answer(command);
    const isQuestion = command.some((word) => ['view', 'inspect', 'pull'].includes(word));
    if (this.failure.hasEffect && !isQuestion) this.#answer(command);
    return fail('503 Service Unavailable');
  }

  #answer(command: string[]): string {
    const [program, ...words] = command.filter(
      (word) => !/^--|^(?:buildx|imagetools|release)$/.test(word),
    );
    const flag: Flag = (name) =>
      command.find((word) => word.startsWith(`--${name}=`))?.slice(name.length + 3) ?? '';
    if (program === 'docker') return this.#docker(words, flag);
    if (program === 'npm') return this.#npm(words, flag);
    if (program === 'helm') return this.#helm(words, flag);
    assert.equal(program, 'gh');
    return this.#gh(words, flag, command);
  }

  #docker([verb, ...names]: string[], flag: Flag): string {
    const [first = '', second = ''] = names;
    const remote = (name: string) => this.images.get(name) ?? fail(`ERROR: ${name}: not found`);
    if (verb === 'load') this.#loaded = read(flag('input'));
    else if (verb === 'tag') this.#localImages.set(second, this.#loaded);
    else if (verb === 'push')
      this.images.set(first, [this.#localImages.get(first) ?? fail('no such image')]);
    else if (verb === 'create') this.images.set(flag('tag'), names.flatMap(remote));
    else {
      assert.equal(verb, 'inspect');
      remote(first);
      const image = { config: { Labels: { 'org.opencontainers.image.revision': COMMIT } } };
      return JSON.stringify({ 'linux/amd64': image, 'linux/arm64': image });
    }
    return '';
  }

  #npm([verb, what = '']: string[], flag: Flag): string {
    if (verb === 'publish') return this.#add(what);
    const name = `${what.replace('@', '-')}.tgz`;
    const content = this.packages.get(name) ?? fail('npm error code E404');
    if (verb === 'view') return `${COMMIT}\n`;
    writeFileSync(join(flag('pack-destination'), name), content);
    return name;
  }

  #helm([verb, what = '']: string[], flag: Flag): string {
    if (verb === 'push') return this.#add(what);
    const content =
      this.packages.get(`kvorum-chart-${flag('version')}.tgz`) ?? fail(`Error: ${what}: not found`);
    writeFileSync(join(flag('destination'), `kvorum-${flag('version')}.tgz`), content);
    return '';
  }

  #add(path: string): string {
    assert.ok(!this.packages.has(basename(path)), `${path} is published twice`);
    this.packages.set(basename(path), read(path));
    return '';
  }

  #gh([verb, , ...paths]: string[], flag: Flag, command: string[]): string {
    if (verb === 'create') {
      assert.ok(this.page === undefined, 'the page is created twice');
      this.page = { isDraft: command.includes('--draft'), notes: '', files: new Map() };
    }
    const page = this.page ?? fail('release not found');
    if (verb === 'view') return JSON.stringify({ isDraft: page.isDraft });
    assert.ok(page.isDraft, 'a public page is changed');
    for (const path of paths) {
      assert.ok(command.includes('--clobber') || !page.files.has(basename(path)));
      page.files.set(basename(path), read(path));
    }
    if (flag('notes-file') !== '') page.notes = read(flag('notes-file'));
    if (flag('draft') === 'false') page.isDraft = false;
    return '';
  }
}
