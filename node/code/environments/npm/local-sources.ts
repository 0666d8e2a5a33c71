/** Decides which local packages and workspace members a build gets. */
import { join } from 'node:path';
import { type BuildInputs, pick, type Table, tableAt } from '../../manifests/inputs.ts';
import { requireBase } from './additions.ts';
import type { Manager } from './manager.ts';
import { addLocalPackages, dependenciesOf, LOCAL, SECTIONS, specsIn } from './package-json.ts';
import type { NodeProject } from './project.ts';
import { isTypeScript, readTsconfigBases } from './tsconfig-bases.ts';

/**
 * Adds the files of the local packages. npm installs all members, because they share one node_modules. pnpm isolates
 * them, so only those that the handler's package and the root depend on are installed.
 */
export async function addSources(inputs: BuildInputs, project: NodeProject, { name: manager }: Manager) {
  const { root, directory, packages, members, pnpm } = project;
  const importers = new Set(manager === 'npm' ? packages.keys() : [directory, root]);
  const linked = new Set<string>();
  for (const path of importers) {
    const json = packages.get(path) ?? {};
    if (path !== root && path !== directory) await addMember(inputs, project, path, linked);
    const shared =
      path === root
        ? [json.overrides, json.resolutions, tableAt(json, 'pnpm').overrides, pnpm?.overrides]
        : [];
    const specs = [pick(json, SECTIONS), ...shared].flatMap((table) => specsIn(table));
    await addLocalPackages(inputs, { directory: path, manager }, specs, linked);
    for (const [name, spec] of dependenciesOf(json)) {
      const [, alias, relative] = /^workspace:(?:((?:@[^/]+\/)?[^@.][^@]*)@|(\..*))/.exec(spec) ?? [];
      const member = relative === undefined ? members.get(alias ?? name) : join(path, relative, '.');
      if (member !== undefined && packages.has(member)) importers.add(member);
      if (member === directory || member === root) await addMember(inputs, project, member, linked);
    }
    for (const each of linked) if (packages.has(each)) importers.add(each);
  }
  for (const [path, json] of packages) await addDevelopmentPackages(inputs, path, json);
  return { importers, linked };
}

async function addMember(
  inputs: BuildInputs,
  project: NodeProject,
  path: string,
  linked: Set<string>,
): Promise<void> {
  await inputs.add(path);
  linked.add(path);
  const { main, exports } = project.packages.get(path) ?? {};
  // A workspace member that exports TypeScript is compiled on load, like the handler.
  if (![main, exports].flatMap((field) => specsIn(field)).some(isTypeScript)) return;
  const { packages, files } = await readTsconfigBases(inputs, join(path, 'package.json'));
  for (const file of files) await inputs.add(file);
  for (const [name, file] of packages) requireBase(inputs, project, path, name, file);
}

/**
 * Adds local devDependencies to the build inputs. They are only resolved, never installed, so those that the bundle
 * lacks are skipped.
 */
async function addDevelopmentPackages(inputs: BuildInputs, directory: string, json: Table): Promise<void> {
  const development = tableAt(json, 'devDependencies');
  for (const [name, spec] of Object.entries(development)) {
    if (typeof spec !== 'string' || !LOCAL.test(spec)) continue;
    const path = join(directory, spec.replace(/^(?:file|link):/, ''), '.');
    const [found] = await inputs.existing('.', [join(path, 'package.json'), path]);
    if (found === undefined) delete development[name];
    else await inputs.add(found);
  }
}
