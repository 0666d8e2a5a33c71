/** Reads package.json files, and the local packages that they refer to. */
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
} from '../../manifests/inputs.ts';

/** The sections that a production install follows. */
export const SECTIONS = ['dependencies', 'optionalDependencies', 'peerDependencies'];
export const LOCAL = /^(?:file:|link:|\.|\/|~\/|[^:]*\.(?:tgz|tar|tar\.gz)$)/;
const MAX_OVERRIDE_DEPTH = 16;

/** Reads the package.json in `directory`. A missing file gives an empty table. */
export async function readPackage(inputs: BuildInputs, directory: string): Promise<Table> {
  const source = join(directory, 'package.json');
  const json = parseTable(source, (await inputs.text(source)) ?? '{}', JSON.parse);
  for (const section of SECTIONS) {
    const value = json[section] ?? {};
    if (Array.isArray(value) && value.length === 0) continue;
    if (!isTable(value) || Object.values(value).some((spec) => typeof spec !== 'string'))
      throw new DependencyError(`"${section}" in ${source} must map package names to version strings`);
  }
  return json;
}

/** The production dependencies, as names and specifiers. */
export const dependenciesOf = (json: Table): [string, string][] =>
  SECTIONS.flatMap((section) => Object.entries(tableAt(json, section) as Record<string, string>));

export async function isVendored(inputs: BuildInputs, file: string, name: string): Promise<boolean> {
  for (const directory of ancestorsOf(file))
    if (await inputs.has(join(directory, 'node_modules', name, 'package.json'))) return true;
  return false;
}

export function specsIn(value: unknown, depth = 0): string[] {
  if (depth > MAX_OVERRIDE_DEPTH)
    throw new DependencyError(
      `"overrides" in package.json is nested more than ${MAX_OVERRIDE_DEPTH} levels deep`,
    );
  return typeof value === 'string'
    ? [value]
    : Object.values(tableAt(value)).flatMap((child) => specsIn(child, depth + 1));
}

/** Adds the local packages among `specs` to the inputs, recursively. `seen` collects their paths. */
export async function addLocalPackages(
  inputs: BuildInputs,
  { directory, manager }: { directory: string; manager: 'npm' | 'pnpm' },
  specs: readonly string[],
  seen: Set<string>,
): Promise<void> {
  const source = join(directory, 'package.json');
  const foreign = manager === 'npm' ? /^(?:workspace|link|portal|catalog|patch):/ : /^(?:portal|patch):/;
  for (const spec of specs) {
    if (foreign.test(spec))
      throw new DependencyError(
        `${source} uses ${quoted(spec)}, which ${manager} does not support: deploy the root of the workspace with its lock file, or deploy the function with its node_modules`,
      );
    if (!LOCAL.test(spec)) continue;
    const path = await inputs.require(source, directory, spec.replace(/^(?:file|link):/, ''));
    if (seen.has(path)) continue;
    seen.add(path);
    const next = specsIn(pick(await readPackage(inputs, path), SECTIONS));
    await addLocalPackages(inputs, { directory: path, manager }, next, seen);
  }
}
