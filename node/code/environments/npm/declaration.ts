/** Determines the packages to install for a Node function, and the package.json files to give the package manager. */
import { join } from 'node:path';
import { findNodeSdk, sdkNotice } from '../../manifests/aws-sdk.ts';
import { nodeLayers } from '../../manifests/in-layers.ts';
import { type BuildInputs, DependencyError, pick, type Table, tableAt } from '../../manifests/inputs.ts';
import { between } from '../../manifests/members.ts';
import { addDependency, promote, requireBase } from './additions.ts';
import { addSources } from './local-sources.ts';
import { chooseManager, type Manager, overridesFor } from './manager.ts';
import { dependenciesOf, isVendored, LOCAL, SECTIONS, specsIn } from './package-json.ts';
import { findProject, type NodeProject } from './project.ts';
import { isTypeScript, readTsconfigBases } from './tsconfig-bases.ts';

export interface NpmDeclaration {
  readonly runtime: 'node';
  readonly source: string;
  /** The directory in which the package manager runs. The other directories are relative to this one. */
  readonly directory: string;
  readonly manager: Manager;
  /** The package.json files by directory, without their scripts. */
  readonly packages: Readonly<Record<string, Table>>;
  /** The package of the handler, and all packages whose dependencies are installed. */
  readonly importers: readonly [string, ...string[]];
  /** The names of the workspace members, which must not come from a registry. */
  readonly members: readonly string[];
  /** Whether the installed packages link to local ones, whose directories must then be kept. */
  readonly hasLinks: boolean;
  readonly isOnlySdk: boolean;
}

/**
 * The package.json fields that affect an install. These include devDependencies, which have an effect through
 * overrides, peer dependencies and deduplication.
 */
const FIELDS = [
  ...SECTIONS,
  'devDependencies',
  'peerDependenciesMeta',
  'dependenciesMeta',
  'overrides',
  'resolutions',
  'allowScripts',
  'workspaces',
  'pnpm',
];
const LIFECYCLE = ['preinstall', 'install', 'postinstall', 'prepublish', 'prepare'];

export async function readNpmDeclaration(inputs: BuildInputs, entry: string): Promise<NpmDeclaration | null> {
  const project = await findProject(inputs, entry);
  const { root, directory, packages } = project;
  const source = join(directory, 'package.json');
  const isInstalled = await hasEverything(inputs, project, entry);
  const bases = isTypeScript(entry)
    ? (await readTsconfigBases(inputs, entry)).packages
    : new Map<string, string>();
  const undeclared = async (found: ReadonlyMap<string, string>): Promise<[string, string][]> => {
    const declared = [directory, root].flatMap((each) => dependenciesOf(packages.get(each) ?? {}));
    const missing: [string, string][] = [];
    for (const [name, file] of found)
      if (!declared.some(([each]) => each === name) && !(await isVendored(inputs, file, name)))
        missing.push([name, file]);
    return missing;
  };
  const configs = await undeclared(bases);
  const sdk = await undeclared(await findNodeSdk(inputs.files, entry, (path) => isOwnSource(project, path)));
  if (isInstalled && configs.length + sdk.length === 0) return null;
  for (const [name, file] of configs) requireBase(inputs, project, directory, name, file);
  for (const [name] of sdk)
    if (!promote(project, directory, name)) addDependency(project, directory, name, '*');
  if (sdk[0] !== undefined)
    inputs.warn(
      sdkNotice(
        sdk.map(([name]) => name),
        sdk[0][1],
        `"dependencies" of ${source}`,
      ),
    );
  const common = {
    runtime: 'node',
    source,
    directory: root,
    isOnlySdk: isInstalled && configs.length === 0,
  } as const;

  // If the author has vendored the dependencies, install only the packages that fsched adds.
  const added = pick(
    tableAt(packages.get(directory), 'dependencies'),
    [...configs, ...sdk].map(([name]) => name),
  );
  const hasVendored = isInstalled && inputs.files.paths.some((path) => path.includes('node_modules/'));
  if (hasVendored && !specsIn(added).some((spec) => /^(?:workspace|catalog):/.test(spec) || LOCAL.test(spec)))
    return {
      ...common,
      manager: { name: 'npm' },
      packages: { '.': { dependencies: added } },
      importers: ['.'],
      members: [],
      hasLinks: false,
    };

  const manager = await chooseManager(inputs, project);
  const { importers, linked } = await addSources(inputs, project, manager);
  const written = [...packages].map(([path, json]): [string, Table] => {
    const { scripts, packageManager, devEngines, ...whole } = json;
    const kept = linked.has(path)
      ? whole
      : pick(json, packages.size > 1 ? ['name', 'version', ...FIELDS] : FIELDS);
    if (importers.has(path)) checkScripts(inputs, join(path, 'package.json'), tableAt(scripts));
    if (manager.name === 'npm' && path === root && json.resolutions !== undefined)
      applyResolutions(inputs, source, kept);
    return [between(root, path), kept];
  });
  return {
    ...common,
    manager,
    packages: Object.fromEntries(written),
    importers: [
      between(root, directory),
      ...[...importers].filter((path) => path !== directory).map((path) => between(root, path)),
    ],
    members: [...project.members.keys()],
    hasLinks: packages.size > 1 || (manager.name === 'pnpm' && linked.size > 0),
  };
}

/**
 * Whether a source file belongs to this function. Other workspace members declare their own SDK, or are separate
 * functions.
 */
function isOwnSource({ packages, root, directory }: NodeProject, path: string): boolean {
  // This runs for each file on the master's event loop, so its cost must not grow with the number of members.
  for (let end = path.indexOf('/'); end >= 0; end = path.indexOf('/', end + 1)) {
    const parent = path.slice(0, end);
    if (packages.has(parent) && parent !== root && !`${directory}/`.startsWith(`${parent}/`)) return false;
  }
  return true;
}

/** True if no dependencies are declared, or all of them are in the bundle's node_modules or its layers. */
async function hasEverything(inputs: BuildInputs, project: NodeProject, entry: string): Promise<boolean> {
  const { packages, directory, root, members, pnpm } = project;
  const namesIn = (path: string): string[] => {
    const [required = [], ...others] = SECTIONS.map((section) =>
      Object.keys(tableAt(packages.get(path), section)),
    );
    return required.length > 0 ? required : others.flat();
  };
  // npm makes every workspace member importable without a declared dependency.
  const implied = pnpm === null && packages.size > 1 ? [...members.keys()] : [];
  const names = [namesIn(directory), namesIn(root), implied].find((list) => list.length > 0) ?? [];
  const isInLayers = await nodeLayers(inputs.files, entry, root);
  const owner = namesIn(directory).length > 0 ? directory : root;
  const specs = new Map(dependenciesOf(packages.get(owner) ?? {}).reverse());
  for (const name of names) {
    if (await isVendored(inputs, entry, name)) continue;
    const spec = specs.get(name);
    if (spec === undefined || members.has(name) || !(await isInLayers(name, spec, owner))) return false;
  }
  return true;
}

function checkScripts(inputs: BuildInputs, source: string, scripts: Table): void {
  // Reject patch-package. Builds do not run it, so the installed code would differ from the code that the author uses.
  if (LIFECYCLE.some((name) => String(scripts[name]).includes('patch-package')))
    throw new DependencyError(
      `${source} uses patch-package, which builds do not support: use "pnpm patch", or deploy the function with its node_modules`,
    );
  for (const name of LIFECYCLE)
    if (name in scripts) inputs.warn(`the "${name}" script of ${source} is not run`);
}

function applyResolutions(inputs: BuildInputs, source: string, json: Table): void {
  if (![...inputs.paths].some((path) => path.endsWith('yarn.lock'))) {
    inputs.warn(`"resolutions" in ${source} is not used without a yarn.lock: npm reads "overrides"`);
    return;
  }
  // npm refuses to override a direct dependency with another specifier, even one that selects the same version.
  for (const section of [...SECTIONS, 'devDependencies'].map((name) => tableAt(json, name)))
    for (const [path, spec] of Object.entries(tableAt(json, 'resolutions')))
      if (Object.hasOwn(section, path.replace('**/', ''))) section[path.replace('**/', '')] = spec;
  json.overrides = overridesFor(tableAt(json, 'resolutions'));
}
