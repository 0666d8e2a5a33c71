/** Reads the dependencies of a Node function from package.json. */
import { join } from 'node:path';
import { quoted } from '../../bundle/member.ts';
import {
  ancestorsOf,
  type BuildInputs,
  DependencyError,
  isTable,
  parseTable,
  pick,
  type Table,
  tableAt,
} from '../inputs.ts';

export interface NpmDeclaration {
  readonly runtime: 'node';
  readonly source: string;
  readonly directory: string;
  /** Only the fields that affect a production install. */
  readonly packageJson: Table;
}

const SECTIONS = ['dependencies', 'optionalDependencies', 'peerDependencies'];
const FIELDS = [...SECTIONS, 'peerDependenciesMeta', 'overrides', 'allowScripts'];
/** npm reads yarn.lock if it has no lock of its own. */
export const NPM_FILES = ['npm-shrinkwrap.json', 'package-lock.json', 'yarn.lock', '.npmrc'];
const LOCAL = /^(?:file:|\.|\/|~\/|[^:]*\.(?:tgz|tar|tar\.gz)$)/;
const MAX_OVERRIDE_DEPTH = 16;

/** Uses the package.json nearest to `entry` that has dependencies. */
export async function readNpmDeclaration(inputs: BuildInputs, entry: string): Promise<NpmDeclaration | null> {
  for (const directory of ancestorsOf(entry)) {
    const source = join(directory, 'package.json');
    const json = await readPackage(inputs, source);
    const [required = [], ...others] = SECTIONS.map((section) => Object.keys(tableAt(json, section)));
    const names = required.length > 0 ? required : others.flat();
    if (names.length === 0) continue;
    if (await areVendored(inputs, source, names)) return null;
    // Ignoring either of these would silently install other code than the author runs.
    if (json.workspaces !== undefined) throw unsupported(source, 'workspaces');
    if (JSON.stringify(tableAt(json, 'scripts').postinstall)?.includes('patch-package'))
      throw unsupported(source, 'patch-package');
    await addLocalPackages(inputs, directory, pick(json, [...SECTIONS, 'overrides']), new Set([directory]));
    for (const name of NPM_FILES) await inputs.add(join(directory, name));
    return { runtime: 'node', source, directory, packageJson: pick(json, FIELDS) };
  }
  return null;
}

const unsupported = (source: string, feature: string): DependencyError =>
  new DependencyError(
    `${source} uses ${feature}, which builds do not support: use "file:" dependencies, or deploy the function with its node_modules`,
  );

async function readPackage(inputs: BuildInputs, source: string): Promise<Table> {
  const json = parseTable(source, (await inputs.text(source)) ?? '{}', JSON.parse);
  for (const section of SECTIONS) {
    const value = json[section] ?? {};
    if (Array.isArray(value) && value.length === 0) continue;
    if (!isTable(value) || Object.values(value).some((spec) => typeof spec !== 'string'))
      throw new DependencyError(`"${section}" in ${source} must map package names to version strings`);
  }
  return json;
}

async function areVendored(inputs: BuildInputs, source: string, names: readonly string[]): Promise<boolean> {
  for (const name of names) {
    const candidates = ancestorsOf(source).map((directory) =>
      join(directory, 'node_modules', name, 'package.json'),
    );
    if (!(await Promise.all(candidates.map((path) => inputs.has(path)))).includes(true)) return false;
  }
  return true;
}

async function addLocalPackages(
  inputs: BuildInputs,
  directory: string,
  sections: Table,
  seen: Set<string>,
): Promise<void> {
  const source = join(directory, 'package.json');
  for (const spec of specsIn(sections, 0)) {
    if (/^(?:workspace|link|portal|catalog|patch):/.test(spec)) throw unsupported(source, quoted(spec));
    if (!LOCAL.test(spec)) continue;
    const path = await inputs.require(source, directory, spec.replace(/^file:/, ''));
    if (seen.has(path)) continue;
    seen.add(path);
    await addLocalPackages(
      inputs,
      path,
      pick(await readPackage(inputs, join(path, 'package.json')), SECTIONS),
      seen,
    );
  }
}

function specsIn(value: unknown, depth: number): string[] {
  if (depth > MAX_OVERRIDE_DEPTH)
    throw new DependencyError(
      `"overrides" in package.json is nested more than ${MAX_OVERRIDE_DEPTH} levels deep`,
    );
  return typeof value === 'string'
    ? [value]
    : Object.values(tableAt(value)).flatMap((child) => specsIn(child, depth + 1));
}
