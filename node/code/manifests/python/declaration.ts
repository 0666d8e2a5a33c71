/** Chooses the file that declares the dependencies of a Python function. */
import { basename, dirname, join } from 'node:path';
import { excludesVersion } from '../../../base/lib/version-range.ts';
import type { BundleFiles } from '../../bundle/types.ts';
import { findPythonSdk, layerPackages, sdkNotice } from '../aws-sdk.ts';
import { pythonLayers } from '../in-layers.ts';
import { ancestorsOf, type BuildInputs, DependencyError, type Table, tableAt } from '../inputs.ts';
import { KEPT_DIRECTORY } from '../kept-packages.ts';
import { applySettings } from './configuration.ts';
import { type PythonProject, readInlineMetadata, readOtherFormats, readPyproject } from './project.ts';
import { type Requirements, RequirementsReader } from './requirements.ts';
import { findWorkspace, readToml } from './sources.ts';
import { normalizeName, parseRequirement } from './specifiers.ts';
import { hasInstalledPackages, refuseUnsupported, warnAboutUnused } from './unused-files.ts';

export interface PythonDeclaration extends PythonProject {
  readonly runtime: 'python';
  readonly directory: string;
  /** The AWS SDK package that the function imports but does not declare. */
  readonly sdk?: string;
  /** The entries of the layers' package directories, which the SDK's dependencies must not hide. */
  readonly ofLayers?: readonly string[];
  readonly isOnlySdk: boolean;
}

/** The directories that `runtimes/python/fsched_loader.py` puts on the import path. */
const VENDOR_DIRECTORIES = ['.', 'vendor', 'package', '.python_packages/lib/site-packages'];

/**
 * Reads the dependency declaration for `entry`. Inline script metadata takes precedence. Otherwise the declaration
 * comes from the nearest directory that declares at least one package.
 */
export async function readPythonDeclaration(
  inputs: BuildInputs,
  entry: string,
): Promise<PythonDeclaration | null> {
  const project = (await readProject(inputs, entry)) ?? (await readSetupFile(inputs, entry));
  const packages = project === null ? [] : packagesOf(project);
  const isNeeded =
    project !== null && packages.length > 0 && !(await isVendored(project, inputs.files, entry));
  if (project === null) await refuseUnsupported(inputs, entry);
  const sdk = await findUndeclaredSdk(inputs, entry, packages, project?.source ?? 'requirements.txt');
  if (!isNeeded)
    return (
      sdk && {
        runtime: 'python',
        directory: '.',
        source: sdk.file,
        variants: {},
        ...sdk.fields,
        isOnlySdk: true,
      }
    );
  if (project.lockFile !== undefined) await inputs.add(project.lockFile);
  await warnAboutUnused(inputs, entry, project);
  return {
    runtime: 'python',
    directory: dirname(project.source),
    ...project,
    ...sdk?.fields,
    isOnlySdk: false,
  };
}

async function findUndeclaredSdk(
  inputs: BuildInputs,
  entry: string,
  packages: readonly string[],
  source: string,
) {
  const declared = packages.map((line) => parseRequirement(line)?.name);
  const ofLayers = layerPackages(inputs.files, 'python');
  const vendored = (name: string): string[] =>
    [...VENDOR_DIRECTORIES, ...ancestorsOf(entry)].flatMap((directory) =>
      [`${name}/__init__.py`, `${name}.py`].map((file) => join(directory, file)),
    );
  const isPresent = async (name: string): Promise<boolean> =>
    declared.includes(name) ||
    ofLayers.includes(name) ||
    (await inputs.existing('.', vendored(name))).length > 0;
  const sdk = (await isPresent('boto3')) ? null : await findPythonSdk(inputs.files, entry);
  if (sdk === null || (await isPresent(sdk.name))) return null;
  inputs.warn(sdkNotice([sdk.name], sdk.file, source));
  return { file: sdk.file, fields: { sdk: sdk.name, ...(ofLayers.length > 0 && { ofLayers }) } };
}

export const packagesOf = ({ variants, uv }: PythonProject): string[] =>
  Object.values(variants)
    .flatMap(({ packages }) => packages)
    .concat(uv?.dependencies ?? []);

/** The normalized names of the packages that a project lists. */
export const declaredNames = (project: PythonProject): string[] =>
  packagesOf(project).flatMap((line) => parseRequirement(line)?.name ?? []);

export const readProject = async (inputs: BuildInputs, entry: string): Promise<PythonProject | null> =>
  (await readInlineMetadata(inputs, entry)) ?? (await findProject(inputs, entry));

async function findProject(inputs: BuildInputs, entry: string): Promise<PythonProject | null> {
  for (const directory of ancestorsOf(entry)) {
    const readers = [readRequirementsFiles, readPyproject];
    const root =
      (await inputs.has(join(directory, 'requirements.txt'))) &&
      (await inputs.has(join(directory, 'pyproject.toml')))
        ? (await findWorkspace(inputs, directory))?.root
        : undefined;
    if (await inputs.has(join(root ?? directory, 'uv.lock'))) readers.reverse();
    for (const read of [...readers, readOtherFormats]) {
      const project = await read(inputs, directory);
      if (project !== null && packagesOf(project).length > 0) return project;
    }
  }
  return null;
}

/** Only a build backend can read `install_requires`, so the project is installed, as `.` in requirements.txt is. */
async function readSetupFile(inputs: BuildInputs, entry: string): Promise<PythonProject | null> {
  // The packages that a build command has added are not the project's dependencies.
  if (hasInstalledPackages(inputs.files.paths.filter((path) => !path.startsWith(`${KEPT_DIRECTORY}/`))))
    return null;
  for (const directory of ancestorsOf(entry))
    for (const source of ['setup.py', 'setup.cfg'].map((name) => join(directory, name))) {
      if (!(await inputs.has(source)) || !(await inputs.text(source))?.includes('install_requires')) continue;
      const reader = new RequirementsReader(inputs, directory);
      await reader.add(source, '.');
      return { source, variants: { '': reader.result } };
    }
  return null;
}

/** Reads requirements.txt and all its platform variants, because the platform is not known before the build. */
async function readRequirementsFiles(inputs: BuildInputs, directory: string): Promise<PythonProject | null> {
  const source = join(directory, 'requirements.txt');
  const variants: Record<string, Requirements> = {};
  const pyproject = join(directory, 'pyproject.toml');
  let settings: Table = {};
  for (const path of inputs.files.paths.filter((path) => path.startsWith(source)).sort()) {
    const match = /^(?:\.((?:arm\.)?3\.\d+))?$/.exec(path.slice(source.length));
    if (match === null) continue;
    const reader = new RequirementsReader(inputs, directory);
    // Apply the project's settings as "uv pip install" does. Options in the requirements file override them.
    const given = tableAt(await readToml(inputs, pyproject), 'tool', 'uv');
    settings = await applySettings(inputs, reader, { root: directory, source: pyproject, given });
    await reader.include(path, basename(path));
    reader.result.packages.sort();
    variants[match[1] ?? ''] = reader.result;
  }
  return {
    source,
    variants,
    ...(Object.keys(settings).length > 0 && { uv: { settings, dependencies: [] } }),
  };
}

/**
 * Whether the code or its layers already contain the project's requirements, as installed by `pip install --target`. A
 * requirement that has an environment marker need not be present.
 */
async function isVendored(project: PythonProject, files: BundleFiles, entry: string): Promise<boolean> {
  const isInLayers = await pythonLayers(files, entry, project.lockFile);
  const vendored = new Map<string, string>();
  for (const path of files.paths.filter((path) => path.endsWith('.dist-info/METADATA'))) {
    const [name = '', version = ''] = basename(dirname(path), '.dist-info').split('-');
    if ([...VENDOR_DIRECTORIES, dirname(entry)].includes(dirname(dirname(path))))
      vendored.set(normalizeName(name), version);
  }
  const variants = Object.values(project.variants);
  return variants.some(({ packages }) => {
    const found = packages.concat(project.uv?.dependencies ?? []).map((line) => {
      const { name = '', specifier = '', marker = '' } = parseRequirement(line) ?? {};
      const version = vendored.get(name);
      if (version !== undefined && !excludesVersion(specifier, version)) return 'present';
      if (version === undefined && isInLayers(name, specifier)) return 'present';
      // The marker may hold, and then a layer's other version must not be imported.
      if (marker !== '') return version === undefined && isInLayers(name, null) ? 'missing' : 'conditional';
      if (version === undefined || variants.length > 1) return 'missing';
      // A vendored copy of a package would shadow the installed copy.
      throw new DependencyError(
        `${project.source} requires ${name}${specifier}, but the bundle contains ${name} ${version}: update or remove the vendored copy`,
      );
    });
    return found.includes('present') && !found.includes('missing');
  });
}
