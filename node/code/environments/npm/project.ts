/** Finds the package that a handler belongs to, and the npm or pnpm workspace around it. */
import { join } from 'node:path';
import { parse } from 'yaml';
import {
  ancestorsOf,
  type BuildInputs,
  listOf,
  parseTable,
  type Table,
  tableAt,
} from '../../manifests/inputs.ts';
import { findMembers } from '../../manifests/members.ts';
import { dependenciesOf, readPackage } from './package-json.ts';

export const PNPM_WORKSPACE = 'pnpm-workspace.yaml';
/** YAML files are limited in size, because parsing is slow and the master parses them on its event loop. */
const MAX_YAML_LENGTH = 128 * 1024;

export interface NodeProject {
  /** The project root, which is the directory in which the package manager runs. */
  readonly root: string;
  /** The directory of the handler's package, which is the root or a workspace member. */
  readonly directory: string;
  /** The package.json of the root and of each member, by directory. */
  readonly packages: Map<string, Table>;
  /** The directories of the local packages by name, including those of a workspace that the handler is not part of. */
  readonly members: ReadonlyMap<string, string>;
  /** The content of pnpm-workspace.yaml, or null if the project has no such file. */
  readonly pnpm: Table | null;
}

/** Reads the npm or pnpm workspace whose root is `directory`. Returns null if `directory` is not a workspace root. */
export async function readWorkspace(inputs: BuildInputs, directory: string) {
  const path = join(directory, PNPM_WORKSPACE);
  const text = await inputs.text(path);
  if (text !== null) {
    const pnpm = parseTable(path, text, () => {
      if (text.length > MAX_YAML_LENGTH) throw new Error('the file is larger than 128 KiB');
      return parse(text, { logLevel: 'error' }) ?? {};
    });
    return { source: path, patterns: listOf(pnpm.packages), pnpm };
  }
  const { workspaces } = await readPackage(inputs, directory);
  const patterns = Array.isArray(workspaces) ? workspaces : listOf(tableAt(workspaces).packages);
  return patterns.length === 0 ? null : { source: join(directory, 'package.json'), patterns, pnpm: null };
}

/**
 * Finds the project of `entry` from the nearest package.json that has dependencies. If no package.json has any, the
 * nearest package.json is used.
 */
export async function findProject(inputs: BuildInputs, entry: string): Promise<NodeProject> {
  const ancestors = ancestorsOf(entry);
  let nearest: string | undefined;
  let declaring: string | undefined;
  const members = new Map<string, string>();
  for (const root of ancestors) {
    if (!(await inputs.has(join(root, 'package.json'))) && !(await inputs.has(join(root, PNPM_WORKSPACE))))
      continue;
    const json = await readPackage(inputs, root);
    nearest ??= root;
    if (dependenciesOf(json).length > 0) declaring ??= root;
    const workspace = await readWorkspace(inputs, root);
    if (workspace === null) continue;
    const packages = new Map([[root, json]]);
    for (const member of findMembers(
      inputs.files.paths,
      workspace.source,
      'package.json',
      workspace.patterns,
    )) {
      const own = await readPackage(inputs, member);
      packages.set(member, own);
      members.set(String(own.name ?? member.split('/').at(-1)), member);
    }
    if (declaring !== undefined && !packages.has(declaring)) break;
    const directory = ancestors.find((each) => packages.has(each)) ?? root;
    return { root, directory, packages, members, pnpm: workspace.pnpm };
  }
  const root = declaring ?? nearest ?? '.';
  return {
    root,
    directory: root,
    packages: new Map([[root, await readPackage(inputs, root)]]),
    members,
    pnpm: null,
  };
}
