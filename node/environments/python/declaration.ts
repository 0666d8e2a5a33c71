/** Chooses the file that declares the dependencies of a Python function. */
import { basename, dirname, join } from 'node:path';
import { ancestorsOf, type BuildInputs, DependencyError } from '../inputs.ts';
import { type PythonProject, readInlineMetadata, readPyproject } from './project.ts';
import { type Requirements, RequirementsReader } from './requirements.ts';
import { excludesVersion, normalizeName, parseRequirement } from './specifiers.ts';

export interface PythonDeclaration extends PythonProject {
  readonly runtime: 'python';
  readonly directory: string;
}

/** The directories that `runtimes/python/fsched_loader.py` puts on the import path. */
const VENDOR_DIRECTORIES = ['.', 'vendor', 'package', '.python_packages/lib/site-packages'];

/** Inline metadata wins. Otherwise the directory nearest to `entry` that declares a package decides. */
export async function readPythonDeclaration(
  inputs: BuildInputs,
  entry: string,
): Promise<PythonDeclaration | null> {
  const project = (await readInlineMetadata(inputs, entry)) ?? (await findProject(inputs, entry));
  if (project === null || packagesOf(project).length === 0 || isVendored(project, inputs.files.paths, entry))
    return null;
  if (project.lockFile !== undefined) await inputs.add(project.lockFile);
  return { runtime: 'python', directory: dirname(project.source), ...project };
}

const packagesOf = ({ variants, uv }: PythonProject): string[] =>
  Object.values(variants)
    .flatMap(({ packages }) => packages)
    .concat(uv?.dependencies ?? []);

async function findProject(inputs: BuildInputs, entry: string): Promise<PythonProject | null> {
  for (const directory of ancestorsOf(entry)) {
    const readers = [readRequirementsFiles, readPyproject];
    if (await inputs.has(join(directory, 'uv.lock'))) readers.reverse();
    for (const read of readers) {
      const project = await read(inputs, directory);
      if (project !== null && packagesOf(project).length > 0) return project;
    }
  }
  return null;
}

/** The platform is not known before the build, so this reads every variant. */
async function readRequirementsFiles(inputs: BuildInputs, directory: string): Promise<PythonProject | null> {
  const source = join(directory, 'requirements.txt');
  const variants: Record<string, Requirements> = {};
  for (const path of inputs.files.paths.filter((path) => path.startsWith(source)).sort()) {
    const match = /^(?:\.((?:arm\.)?3\.\d+))?$/.exec(path.slice(source.length));
    if (match === null) continue;
    const reader = new RequirementsReader(inputs, directory);
    await reader.include(path, basename(path));
    reader.result.packages.sort();
    variants[match[1] ?? ''] = reader.result;
  }
  return { source, variants };
}

/** Recognizes the result of `pip install --target`. A requirement with a marker may be absent. */
function isVendored(project: PythonProject, paths: readonly string[], entry: string): boolean {
  const vendored = new Map<string, string>();
  for (const path of paths.filter((path) => path.endsWith('.dist-info/METADATA'))) {
    const [name = '', version = ''] = basename(dirname(path), '.dist-info').split('-');
    if ([...VENDOR_DIRECTORIES, dirname(entry)].includes(dirname(dirname(path))))
      vendored.set(normalizeName(name), version);
  }
  const variants = Object.values(project.variants);
  return (
    vendored.size > 0 &&
    variants.some(({ packages }) => {
      const found = packages.concat(project.uv?.dependencies ?? []).map((line) => {
        const { name = '', specifier = '', marker = '' } = parseRequirement(line) ?? {};
        const version = vendored.get(name);
        if (version !== undefined && !excludesVersion(specifier, version)) return 'present';
        if (marker !== '') return 'conditional';
        if (version === undefined || variants.length > 1) return 'missing';
        // The vendored copy would shadow the installed one.
        throw new DependencyError(
          `${project.source} requires ${name}${specifier}, but the bundle contains ${name} ${version}: update or remove the vendored copy`,
        );
      });
      return found.includes('present') && !found.includes('missing');
    })
  );
}
