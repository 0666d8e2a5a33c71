/**
 * Adds packages that a function needs at run time but does not declare as production dependencies: the AWS SDK, and
 * packages that tsconfig.json extends.
 */
import { type BuildInputs, tableAt } from '../../manifests/inputs.ts';
import { dependenciesOf } from './package-json.ts';
import type { NodeProject } from './project.ts';

export function addDependency(
  { packages }: NodeProject,
  directory: string,
  name: string,
  spec: unknown,
): void {
  const json = packages.get(directory) ?? {};
  json.dependencies = { ...tableAt(json, 'dependencies'), [name]: spec };
}

/**
 * Moves a development dependency of the package or the workspace root to production, so its locked version is kept.
 * Returns false if neither declares the dependency.
 */
export function promote(project: NodeProject, directory: string, name: string): boolean {
  for (const path of [directory, project.root]) {
    const json = project.packages.get(path) ?? {};
    const development = tableAt(json, 'devDependencies');
    if (dependenciesOf(json).some(([each]) => each === name)) return true;
    if (!Object.hasOwn(development, name)) continue;
    addDependency(project, path, name, development[name]);
    delete development[name];
    return true;
  }
  return false;
}

export function requireBase(
  inputs: BuildInputs,
  project: NodeProject,
  directory: string,
  name: string,
  file: string,
): void {
  if (!promote(project, directory, name) && !(project.pnpm === null && project.members.has(name)))
    inputs.refuse(
      `${file} extends the package ${name}, which package.json does not declare: add it to "devDependencies"`,
    );
}
