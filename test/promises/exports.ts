/** The exports of the package with their types, as the compiler of a user's project sees them. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  API,
  type Checker,
  SignatureKind,
  SymbolFlags,
  type Type,
  TypeFlags,
  type Symbol as TypeSymbol,
} from 'typescript/sync';
import type { Cleanup } from '../support/cleanup.js';
import { COMPILER_OPTIONS, projectWithPackage } from './project.js';

/** Their types are listed field by field. */
const ENTRIES = ['kvorum', 'kvorum/embed'];
/** Of these only the names are listed. */
const NAMED_PATHS = ['config', 'clock', 'logger', 'random', 'discovery'].map(
  (name) => `kvorum/${name}`,
);
/** The same for the paths of earlier versions; test/data/promises has a program that uses their types. */
const PATHS = [
  'embed/index',
  'embed/start-server',
  'embed/discovery/index',
  'config/index',
  'base/clock',
  'base/logger',
  'base/random',
].map((path) => `kvorum/dist/src/${path}.js`);

/** Deeper than any configuration; it ends a type that contains itself. */
const MAX_DEPTH = 5;
/** The compiler's `TypeFormatFlags.NoTruncation`. */
const WHOLE = 1;

export function listExports(cleanup: Cleanup): string[] {
  const directory = projectWithPackage(cleanup);
  const imports = [
    ...[...ENTRIES, ...NAMED_PATHS, ...PATHS].map((name, index) => ({
      name,
      label: name,
      file: `${index}.mts`,
    })),
    { name: 'kvorum', label: 'require(kvorum)', file: 'common.cts' },
  ];
  const start = "import * as all from '";
  for (const { name, file } of imports) writeFileSync(join(directory, file), `${start}${name}';`);
  const config = { compilerOptions: COMPILER_OPTIONS, files: imports.map(({ file }) => file) };
  const configFile = join(directory, 'tsconfig.json');
  writeFileSync(configFile, JSON.stringify(config));
  const api = new API({ cwd: directory });
  cleanup.after(() => api.close());
  const checker = api.createSnapshot({ openProjects: [configFile] }).getProjects()[0]?.checker;
  if (checker === undefined) throw new Error('the compiler has not opened the project');
  return imports.flatMap(({ label, file }) => {
    const module = checker.getSymbolAtPosition(join(directory, file), start.length);
    const all = checker.getTypeAtPosition(join(directory, file), start.indexOf('all'));
    if (module === undefined || all === undefined) return [];
    // With `export =`, the values are the properties of one object.
    const symbols = [...checker.getExportsOfModule(module), ...checker.getPropertiesOfType(all)];
    return symbols.flatMap((symbol) => {
      const path = `export ${label} ${symbol.name}`;
      const type = ENTRIES.includes(label) ? typeOfExport(checker, symbol) : undefined;
      return type === undefined ? [path] : [path, ...describe(checker, type, path, 0)];
    });
  });
}

function typeOfExport(checker: Checker, exported: TypeSymbol): Type | undefined {
  const symbol = exported.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
  return symbol.flags & SymbolFlags.Value
    ? checker.getTypeOfSymbol(symbol)
    : checker.getDeclaredTypeOfSymbol(symbol);
}

/** A line for each field, alternative and overload, so that one more of them is one more line. */
function describe(checker: Checker, type: Type, path: string, depth: number): string[] {
  const text = (of: Type | undefined): string =>
    of === undefined ? '?' : checker.typeToString(of, undefined, WHOLE);
  if (type.flags & TypeFlags.Undefined) return [];
  if (type.flags & TypeFlags.BooleanLike) return [`${path}: boolean`];
  if (type.isUnionType()) {
    return (type.getTypes() ?? []).flatMap((member) => describe(checker, member, path, depth));
  }
  const isObject = type.flags & (TypeFlags.Object | TypeFlags.Intersection);
  const isBuiltIn = checker.isArrayLikeType(type) || text(type).startsWith('Promise<');
  if (!isObject || isBuiltIn || depth === MAX_DEPTH) return [`${path}: ${text(type)}`];
  const calls = checker.getSignaturesOfType(type, SignatureKind.Call).map((signature) => {
    const parameters = signature.getParameters().map((one) => text(checker.getTypeOfSymbol(one)));
    const result = text(checker.getReturnTypeOfSignature(signature));
    return `${path}(${parameters.join(', ')}): ${result}`;
  });
  const fields = checker.getPropertiesOfType(type).flatMap((field) => {
    // The compiler numbers the names of symbols.
    const name = field.name.replace(/^.*@(\w+)@\d+$/, '[$1]');
    const mark = field.flags & SymbolFlags.Optional ? '?' : '';
    const inner = checker.getTypeOfSymbol(field);
    return inner === undefined ? [] : describe(checker, inner, `${path}.${name}${mark}`, depth + 1);
  });
  return [...calls, ...fields];
}
