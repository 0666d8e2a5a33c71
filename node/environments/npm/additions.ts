/** Adds what a function needs at run time without declaring it so: the AWS SDK, and bases of tsconfig.json. */
import { type BuildInputs, tableAt } from '../inputs.ts';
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
 * Turns a development dependency of the package or of the root into a production one, which keeps its locked version.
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
