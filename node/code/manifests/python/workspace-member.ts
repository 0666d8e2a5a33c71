/** Finds the member of a uv workspace that a command at the workspace's root needs. */
import { join } from 'node:path';
import { fail, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import type { BundleFiles } from '../../bundle/types.ts';
import { BuildInputs, DependencyError, listOf, tableAt } from '../inputs.ts';
import { readPythonDeclaration } from './declaration.ts';
import { findWorkspace, readToml } from './sources.ts';
import { parseRequirement } from './specifiers.ts';

export interface WorkspaceMember {
  readonly directory: string;
  readonly scripts: readonly string[];
  readonly dependencies: readonly string[];
}

/** Returns `fallback` if a declaration is invalid. Reading the function's dependencies reports that later. */
const orElse =
  <T>(fallback: T) =>
  (error: unknown): T => {
    if (error instanceof DependencyError || error instanceof RangeError) return fallback;
    throw error;
  };

/** The members of the workspace at the bundle's root, without the root itself. */
export function readMembers(files: BundleFiles): Promise<WorkspaceMember[]> {
  const inputs = new BuildInputs(files);
  const read = async (): Promise<WorkspaceMember[]> => {
    const members: WorkspaceMember[] = [];
    for (const directory of (await findWorkspace(inputs, '.'))?.members.values() ?? []) {
      if (directory === '.') continue;
      const project = tableAt(await readToml(inputs, join(directory, 'pyproject.toml')), 'project');
      members.push({
        directory,
        scripts: Object.keys(tableAt(project, 'scripts')),
        dependencies: listOf(project.dependencies).flatMap(
          (line) => parseRequirement(String(line).trim())?.name ?? [],
        ),
      });
    }
    return members;
  };
  return read().catch(orElse([]));
}

export const declaresPackages = (files: BundleFiles, entry: string): Promise<boolean> =>
  readPythonDeclaration(new BuildInputs(files), entry).then(
    (found) => found?.isOnlySdk === false,
    orElse(true),
  );

/**
 * Returns the directory of the member that the command's words name: itself, one of its scripts, or else one of its
 * dependencies. A command that is known to start Python also gets the only member with dependencies.
 */
export function chooseMember(
  members: readonly WorkspaceMember[],
  words: readonly string[],
  isPython: boolean,
): Outcome<string | null, string> {
  const isNamed = (name: string): boolean => words.includes(name);
  const withDependencies = members.filter(({ dependencies }) => dependencies.length > 0);
  const [first, second] =
    [
      members.filter(({ directory, scripts }) => isNamed(directory) || scripts.some(isNamed)),
      members.filter(({ dependencies }) => dependencies.some(isNamed)),
      isPython && withDependencies.length === 1 ? withDependencies : [],
    ].find((found) => found.length > 0) ?? [];
  if (first === undefined || second === undefined) return succeed(first?.directory ?? null);
  return fail(
    `the server's command fits the workspace members ${first.directory} and ${second.directory}; begin it with "cd ${first.directory} &&" or with the directory of the one that you mean`,
  );
}
