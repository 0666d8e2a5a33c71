/**
 * Chooses the package manager that the function's author uses. Each lock or configuration file is either used or
 * reported.
 */
import { join } from 'node:path';
import { decodeText } from '../../bundle/text.ts';
import { type BuildInputs, DependencyError, type Table, tableAt } from '../../manifests/inputs.ts';
import { specsIn } from './package-json.ts';
import { type NodeProject, PNPM_WORKSPACE } from './project.ts';

export type Manager =
  /** `unsupported` says why the lock file is refused. */
  | { readonly name: 'npm'; readonly unsupported?: string }
  | { readonly name: 'pnpm'; readonly version: string };

export const PNPM_LOCK = 'pnpm-lock.yaml';
/** Lock files and their package managers, in order of precedence. */
const LOCKS: Readonly<Record<string, string>> = {
  'npm-shrinkwrap.json': 'npm',
  'package-lock.json': 'npm',
  [PNPM_LOCK]: 'pnpm',
  'yarn.lock': 'yarn',
  'bun.lock': 'bun',
  'bun.lockb': 'bun',
  'deno.lock': 'deno',
};
/** The pnpm version for each major version of the lock format. A version named in package.json takes precedence. */
const PNPM_VERSIONS: Readonly<Record<string, string>> = { 5: '7.33.7', 6: '8.15.9', 9: '10.34.10' };
/** The pnpm version for a lock file with several YAML documents, which only newer versions write. */
const NEWEST_PNPM = '12.30.1';
const PNPM_FILES = [PNPM_WORKSPACE, '.pnpmfile.cjs', '.pnpmfile.mjs'];
const FOREIGN_SETTINGS = ['.yarnrc', '.yarnrc.yml', 'bunfig.toml'];
const REMEDY = 'add a package-lock.json or pnpm-lock.yaml, or deploy the function with its node_modules';

const headOf = async (inputs: BuildInputs, path: string): Promise<string> =>
  decodeText((await inputs.files.read(path, 1024)) ?? new Uint8Array());

/** The name and version in `packageManager` or `devEngines`. */
function namedManager(json: Table): { name: string; version: string | undefined } | undefined {
  const engine = tableAt([tableAt(json, 'devEngines').packageManager].flat()[0]);
  const text = json.packageManager ?? (engine.name && `${engine.name}@${engine.version ?? ''}`);
  const [, name, version] = /^(\w+)@(\^?\d[\w.-]{0,40})?/.exec(String(text)) ?? [];
  return name === undefined ? undefined : { name, version };
}

/** Adds the files that the manager reads to the inputs. */
export async function chooseManager(inputs: BuildInputs, project: NodeProject): Promise<Manager> {
  const { root, directory, packages } = project;
  const json = packages.get(root) ?? {};
  const named = namedManager(json);
  const locks = await inputs.existing(root, Object.keys(LOCKS));
  const wanted = named?.name ?? (project.pnpm === null ? undefined : 'pnpm');
  const own = locks.find((name) => LOCKS[name] === wanted);
  // If the project names a manager other than npm or pnpm, such as Bun or Deno, take the lock file with the highest
  // precedence. Users can then add a supported lock file beside their own.
  const lock = own !== undefined && ['npm', 'pnpm'].includes(wanted ?? '') ? own : locks[0];
  const tool = lock === undefined ? wanted : LOCKS[lock];
  const path = join(root, lock ?? 'package.json');
  for (const name of locks.filter((name) => name !== lock))
    inputs.warn(`${join(root, name)} is not used, because ${path} takes precedence`);
  for (const name of directory === root
    ? []
    : await inputs.existing(directory, [...Object.keys(LOCKS), '.npmrc']))
    inputs.warn(`${join(directory, name)} is not used: a workspace is installed with the files at its root`);
  const head = lock === undefined ? '' : await headOf(inputs, path);
  const unsupported =
    lock !== undefined && (tool === 'bun' || tool === 'deno')
      ? `${path} is not supported`
      : tool === 'yarn' &&
        /^__metadata:/m.test(head) &&
        `${path} is from Yarn 2 or newer, which is not supported`;
  if (unsupported) inputs.refuse(`${unsupported}: ${REMEDY}`);
  else if (lock !== undefined) await inputs.add(path);
  await checkSettings(inputs, root);
  if (tool !== 'pnpm') {
    if (Object.keys(tableAt(json, 'pnpm')).length > 0)
      inputs.warn(`"pnpm" in ${join(root, 'package.json')} is not used by npm`);
    if (project.pnpm !== null)
      inputs.refuse(
        `${join(root, PNPM_WORKSPACE)} needs pnpm, but the lock file is ${path}: remove one of them`,
      );
    return { name: 'npm', ...(unsupported && { unsupported }) };
  }
  for (const name of PNPM_FILES) await inputs.add(join(root, name));
  const patches = [project.pnpm, json.pnpm].flatMap((table) =>
    specsIn(tableAt(table, 'patchedDependencies')),
  );
  for (const patch of patches) await inputs.require(join(root, 'package.json'), root, patch);
  return { name: 'pnpm', version: pnpmVersionOf(json, path, lock && head) };
}

/** @param head the start of the lock file at `path`, if there is one */
export function pnpmVersionOf(json: Table, path: string, head: string | undefined): string {
  const named = namedManager(json);
  if (named?.name === 'pnpm' && named.version) return named.version;
  if (head?.startsWith('---')) return NEWEST_PNPM;
  const version =
    PNPM_VERSIONS[head === undefined ? 9 : (/^lockfileVersion: ['"]?(\d+)/m.exec(head)?.[1] ?? '')];
  if (version === undefined)
    throw new DependencyError(
      `${path} has an unknown lockfileVersion: name the version of pnpm as "packageManager" in package.json`,
    );
  return version;
}

/**
 * Matches an .npmrc line that takes its value from an environment variable. Builds do not get the author's variables.
 */
export const VARIABLE_LINE = /^[^#;\n]*\$\{\w+\}.*$/gm;

async function checkSettings(inputs: BuildInputs, root: string): Promise<void> {
  const npmrc = join(root, '.npmrc');
  await inputs.add(npmrc);
  const text = (await inputs.text(npmrc)) ?? '';
  for (const line of text.split('\n').flatMap((each) => each.slice(0, 1000).match(VARIABLE_LINE) ?? [])) {
    const problem = `${npmrc} uses ${/\$\{\w+\}/.exec(line)?.[0]}, but a build gets no variables or secrets of the function`;
    if (/(?:^|:)(?:_authToken|_auth|_password|username|email)\s*=/.test(line))
      inputs.warn(`${problem}, so the credentials of the nodes apply`);
    else inputs.refuse(`${problem}: write the value out, or configure the registry on the nodes`);
  }
  for (const name of await inputs.existing(root, FOREIGN_SETTINGS)) {
    const path = join(root, name);
    // Without its registry setting, a private package would be looked up in the public registry.
    const hasRegistry = /^[^#\n]{0,200}(?:registry|scopes)/im.test((await inputs.text(path)) ?? '');
    if (hasRegistry && !/registry\s*=/.test(text))
      inputs.refuse(`${path} names a registry, but builds read only .npmrc: name it there too`);
    else inputs.warn(`${path} is not used: builds read .npmrc`);
  }
}

/** Expresses Yarn's `resolutions` as npm's `overrides`. */
export function overridesFor(resolutions: Table): Table {
  const overrides: Table = Object.create(null);
  for (const [path, spec] of Object.entries(resolutions)) {
    let table = overrides;
    for (const name of path.replaceAll('**/', '').match(/(?:@[^/]+\/)?[^/]+/g) ?? []) {
      table[name] ??= Object.create(null);
      table = tableAt(table[name]);
    }
    table['.'] = spec;
  }
  return overrides;
}
