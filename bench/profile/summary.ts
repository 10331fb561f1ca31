import { existsSync, readFileSync } from 'node:fs';
import { SourceMap, type SourceMapPayload } from 'node:module';
import { dirname, relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { BundledFiles } from '../../src/profiling/bundled-files.js';
import { repositoryRoot } from '../../test/support/repository.js';

interface CallFrame {
  functionName: string;
  url: string;
  lineNumber: number;
  columnNumber: number;
}

interface ProfileNode {
  id: number;
  callFrame: CallFrame;
  children?: number[];
}

/** A profile as V8 writes it: a tree of frames, and which node was on top at each sample. */
export interface CpuProfile {
  nodes: ProfileNode[];
  samples: number[];
  timeDeltas: number[];
}

export interface SelfTime {
  /** Function and place, e.g. `apply (src/server/apply/apply-loop.ts:120)`, or a module. */
  name: string;
  /** Share of the time the main thread was not idle, 0 to 1. */
  share: number;
}

/** All lists have the most expensive first. */
export interface ProfileSummary {
  seconds: number;
  /** Share of the time in which the main thread had nothing to do. */
  idleShare: number;
  /** Self time by function. */
  functions: SelfTime[];
  /** Time by module of src/, package, or part of the runtime that no module called. */
  modules: SelfTime[];
  /** Self time of the functions of src/ and of what they call of the runtime. */
  charged: SelfTime[];
}

const IDLE = '(idle)';
const PRELOAD = new URL('./preload.js', import.meta.url).href;

/** Where a frame belongs: `module` is undefined for the runtime's own code. */
interface Place {
  name: string;
  module: string | undefined;
  isSource: boolean;
}

/** Self time by function, module and caller. Compiled positions are mapped back to the sources. */
export function summarise(profile: CpuProfile): ProfileSummary {
  const selfUs = new Map<number, number>();
  for (const [index, id] of profile.samples.entries()) {
    selfUs.set(id, (selfUs.get(id) ?? 0) + (profile.timeDeltas[index] ?? 0));
  }
  const parents = new Map<number, ProfileNode>();
  for (const node of profile.nodes) for (const id of node.children ?? []) parents.set(id, node);
  const functions = new Tally();
  const modules = new Tally();
  const charged = new Tally();
  let totalUs = 0;
  let idleUs = 0;
  for (const node of profile.nodes) {
    const us = selfUs.get(node.id) ?? 0;
    const { functionName } = node.callFrame;
    if (us === 0 || isProfiler(node, parents)) continue;
    totalUs += us;
    if (functionName === IDLE) {
      idleUs += us;
      continue;
    }
    const place = placeOf(node.callFrame);
    functions.add(place.name, us);
    const owner = ownerOf(node, parents);
    modules.add(owner?.module ?? runtimePart(node.callFrame), us);
    if (owner?.isSource === true) charged.add(owner.name, us);
  }
  const busyUs = totalUs - idleUs;
  return {
    seconds: totalUs / 1e6,
    idleShare: idleUs / totalUs,
    functions: functions.shares(busyUs),
    modules: modules.shares(busyUs),
    charged: charged.shares(busyUs),
  };
}

/** Starting the profiler would be most of an idle server's profile. */
function isProfiler(node: ProfileNode, parents: ReadonlyMap<number, ProfileNode>): boolean {
  const { functionName, url } = node.callFrame;
  if (url.startsWith(PRELOAD) || (functionName === 'dispatch' && url === '')) return true;
  const parent = parents.get(node.id);
  return parent !== undefined && isProfiler(parent, parents);
}

class Tally {
  private readonly us = new Map<string, number>();

  add(name: string, us: number): void {
    this.us.set(name, (this.us.get(name) ?? 0) + us);
  }

  shares(wholeUs: number): SelfTime[] {
    return [...this.us]
      .map(([name, us]) => ({ name, share: us / wholeUs }))
      .sort((a, b) => b.share - a.share);
  }
}

/** The innermost frame, from this one outwards, that is not the runtime's. */
function ownerOf(node: ProfileNode, parents: ReadonlyMap<number, ProfileNode>): Place | undefined {
  for (let at: ProfileNode | undefined = node; at !== undefined; at = parents.get(at.id)) {
    const place = placeOf(at.callFrame);
    if (place.module !== undefined) return place;
  }
  return undefined;
}

/** `node:internal/http2`, `(garbage collector)` and the like. */
function runtimePart({ url, functionName }: CallFrame): string {
  if (url === '') return functionName.startsWith('(') ? functionName : 'native code';
  return url.split('/').slice(0, 2).join('/');
}

const places = new Map<string, Place>();

function placeOf(frame: CallFrame): Place {
  const key = `${frame.functionName} ${frame.url} ${frame.lineNumber} ${frame.columnNumber}`;
  let place = places.get(key);
  if (place === undefined) {
    place = findPlace(frame);
    places.set(key, place);
  }
  return place;
}

function findPlace(frame: CallFrame): Place {
  const functionName = frame.functionName === '' ? '(anonymous)' : frame.functionName;
  if (frame.url === '') return { name: functionName, module: undefined, isSource: false };
  if (!frame.url.startsWith('file:')) {
    const name = `${functionName} (${frame.url}:${frame.lineNumber + 1})`;
    return { name, module: undefined, isSource: false };
  }
  const { source, lineSuffix } = sourceOf(frame);
  const inPackage = /node_modules\/((?:@[^/]+\/)?[^/]+)\/(.*)$/.exec(source);
  if (inPackage !== null) {
    const [, module, file] = inPackage;
    return { name: `${functionName} (${module}/${file}${lineSuffix})`, module, isSource: false };
  }
  const file = relative(repositoryRoot, source);
  const module = file.split('/').slice(0, 2).join('/');
  return {
    name: `${functionName} (${file}${lineSuffix})`,
    module,
    isSource: module.startsWith('src/'),
  };
}

const bundledFiles = new BundledFiles();

/** The file of a frame, and its line as `:12`. Of a bundled program only the file is known. */
function sourceOf(frame: CallFrame): { source: string; lineSuffix: string } {
  const url = bundledFiles.urlOf(frame.url, frame.lineNumber);
  const path = fileURLToPath(url);
  if (url !== frame.url) {
    return { source: path.replace(/\/dist\/(src\/.*)\.js$/, '/$1.ts'), lineSuffix: '' };
  }
  const entry = sourceMapOf(path)?.findEntry(frame.lineNumber, frame.columnNumber);
  const isMapped = entry !== undefined && 'originalSource' in entry;
  const source = isMapped ? resolve(dirname(path), entry.originalSource) : path;
  return { source, lineSuffix: `:${(isMapped ? entry.originalLine : frame.lineNumber) + 1}` };
}

const sourceMaps = new Map<string, SourceMap | undefined>();

function sourceMapOf(path: string): SourceMap | undefined {
  if (!sourceMaps.has(path)) {
    const mapPath = `${path}.map`;
    const map = existsSync(mapPath)
      ? new SourceMap(JSON.parse(readFileSync(mapPath, 'utf8')) as SourceMapPayload)
      : undefined;
    sourceMaps.set(path, map);
  }
  return sourceMaps.get(path);
}
