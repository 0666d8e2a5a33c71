/**
 * Describes a virtual environment (PEP 405) with a function's dependencies and, as after `pip install -e`, its own
 * project. It only refers to the code and the installed packages, so that all versions share those. Pure.
 */
import { dirname, join } from 'node:path';
import { singleQuoted } from '../../../base/lib/shell-quote.ts';
import { type OwnProject, scriptsOf } from '../../manifests/python/own-project.ts';
import { normalizeName } from '../../manifests/python/specifiers.ts';
import type { Installation } from '../types.ts';

/** This bounds the cost of a start. Further commands are still on PATH. */
const MAX_LINKED_COMMANDS = 128;
const PACKAGE_MANAGERS = ['poetry', 'uv', 'pipenv', 'pdm'];
/** The directory of the environment that is on PYTHONPATH. */
export const FALLBACK_DIRECTORY = 'fallback';

export interface Packages {
  /** The site-packages directory of the dependencies. */
  readonly directory: string;
  readonly entries: readonly string[];
  /** The names in its `bin`. */
  readonly commands: readonly string[];
}

/** All paths are as the function sees them. */
export interface Contents {
  readonly directory: string;
  readonly installed: Pick<Installation, 'executable' | 'platform' | 'version'>;
  /** The interpreter without symbolic links. It differs from `executable` if the node uses a virtual environment. */
  readonly baseExecutable: string;
  readonly codeDirectory: string;
  readonly packages: Packages | null;
  /** Whether the packages of the node's interpreter are visible too. */
  readonly hasNodePackages: boolean;
  readonly project: OwnProject | null;
  /** The directories of packages in the function's layers. */
  readonly layers?: readonly string[] | undefined;
  /** Whether the environment has FALLBACK_DIRECTORY. */
  readonly hasFallbacks?: boolean;
  /** The packages that the function's build command installed. */
  readonly kept?: Packages | null;
  /** The program that stands in for Poetry, uv, Pipenv and PDM. */
  readonly launcher?: string | undefined;
}

export type Entry = { readonly target: string } | { readonly text: string; readonly isExecutable?: true };

/** Python reads a .pth file in the locale's encoding, so a path is written in ASCII. */
const pathLiteral = (path: string): string =>
  `os.fsdecode(bytes.fromhex("${Buffer.from(path).toString('hex')}"))`;
const literal = (path: string): string => (/^[ -~]*$/.test(path) ? JSON.stringify(path) : pathLiteral(path));

/** Python runs each line twice, and the .pth file of a dependency may lead back to this one. */
const addSite = (path: string): string =>
  `import os, site, sys; p = ${literal(path)}; p in sys.path or site.addsitedir(p)\n`;
const addSource = (path: string): string =>
  `import os, sys; p = ${literal(path)}; p in sys.path or not os.path.isdir(p) or sys.path.append(p)\n`;

/** On Lambda the dependencies are in the code, so they precede a layer even if PYTHONPATH names it. */
const addSiteLast = (path: string): string =>
  `import os, sys; p = ${literal(path)}; p in sys.path and (sys.path.remove(p), sys.path.append(p))\n${addSite(path)}`;

/**
 * A sitecustomize module. An interpreter outside any virtual environment, as in `#!/usr/bin/python3`, gets the packages
 * after its own, because they may be compiled for another version. The module then gives way to the one that it hides;
 * Python ignores the ImportError if there is none.
 */
const fallbackTo = (site: string): string => `import os, site, sys
if sys.prefix == getattr(sys, "base_prefix", None):
    site.addsitedir(${literal(site)})
sys.path[:] = [path for path in sys.path if path != os.path.dirname(__file__)]
sys.modules.pop("sitecustomize", None)
import sitecustomize
`;

function scriptOf(reference: string): string {
  const [module, object = 'main'] = reference.split(':');
  return `#!/usr/bin/env python3
import sys
from ${module} import ${object.split('.')[0]}
if __name__ == "__main__":
    sys.exit(${object}())
`;
}

/** The files from which `importlib.metadata` reads the project's version and entry points. */
function metadataOf({ project, packages }: Contents): [string, Entry][] {
  if (project?.name == null) return [];
  const name = normalizeName(project.name);
  const isOwn = (entry: string) =>
    entry.endsWith('.dist-info') && normalizeName(entry.split('-')[0] ?? '') === name;
  // With "-e ." among its requirements, the project has metadata from its build backend.
  if (packages?.entries.some(isOwn)) return [];
  const version = project.version ?? '0+unknown';
  const directory = `${name.replaceAll('-', '_')}-${version}.dist-info`;
  const groups = [...project.entryPoints].map(
    ([group, points]) => `[${group}]\n${[...points].map((point) => `${point.join(' = ')}\n`).join('')}`,
  );
  return [
    [
      `${directory}/METADATA`,
      { text: `Metadata-Version: 2.1\nName: ${project.name}\nVersion: ${version}\n` },
    ],
    [`${directory}/entry_points.txt`, { text: groups.join('\n') }],
  ];
}

const minorOf = ({ version }: Contents['installed']): string => version.split('.', 2).join('.');

function siteOf(installed: Contents['installed']): string {
  const minor = minorOf(installed);
  const isFreeThreaded = /^cpython-\d+t/.test(installed.platform);
  const library = `${installed.platform.startsWith('pypy') ? 'pypy' : 'python'}${minor}${isFreeThreaded ? 't' : ''}`;
  return `lib/${library}/site-packages`;
}

/** The file with which an environment imports fsched_compiled.py from `programs`. */
export const bytecodeHookOf = (
  installed: Contents['installed'],
  programs: string,
): { path: string; text: string } => ({
  path: `${siteOf(installed)}/fsched-compiled.pth`,
  text: `import os, sys; sys.version_info < (3, 8) or (sys.path.insert(0, ${literal(programs)}), __import__("fsched_compiled"), sys.path.pop(0))\n`,
});

/** Returns the files and links of the environment, by their path in it. */
export function virtualEnvironmentOf(contents: Contents): Map<string, Entry> {
  const { directory, installed, baseExecutable, codeDirectory, packages, hasNodePackages, project } =
    contents;
  const minor = minorOf(installed);
  const site = siteOf(installed);
  const isNested = hasNodePackages && installed.executable !== baseExecutable;
  const { layers = [], kept = null, launcher } = contents;
  const sets = [packages ?? [], kept ?? []].flat();
  const ofNode = isNested ? [join(installed.executable, '../..', site)] : [];
  const paths = [
    ...sets.toReversed().map((each) => addSite(each.directory)),
    ...(project?.roots ?? []).map((root) => addSource(join(codeDirectory, root))),
    ...[...layers, ...ofNode].map(layers.length === 0 ? addSite : addSiteLast),
  ];
  const settings = `home = ${dirname(baseExecutable)}
include-system-site-packages = ${hasNodePackages && !isNested}
version = ${installed.version}
`;
  const activate = `export VIRTUAL_ENV=${singleQuoted(directory)}\nexport PATH="$VIRTUAL_ENV/bin:$PATH"\n`;
  // Of two entries with one path, the later one counts.
  return new Map<string, Entry>([
    ...[...scriptsOf(project)].map(
      ([name, reference]) => [`bin/${name}`, { text: scriptOf(reference), isExecutable: true }] as const,
    ),
    ...sets.flatMap((each) =>
      each.commands
        .slice(0, MAX_LINKED_COMMANDS)
        .map((name) => [`bin/${name}`, { target: join(each.directory, 'bin', name) }] as const),
    ),
    ...(launcher === undefined
      ? []
      : PACKAGE_MANAGERS.map((name) => [`bin/${name}`, { target: launcher }] as const)),
    ...['python', 'python3', `python${minor}`].map(
      (name) => [`bin/${name}`, { target: baseExecutable }] as const,
    ),
    ['bin/activate', { text: activate }],
    ['pyvenv.cfg', { text: settings }],
    [`${site}/fsched.pth`, { text: paths.join('') }],
    ...(contents.hasFallbacks
      ? [[`${FALLBACK_DIRECTORY}/sitecustomize.py`, { text: fallbackTo(join(directory, site)) }] as const]
      : []),
    ...metadataOf(contents).map(([path, entry]) => [`${site}/${path}`, entry] as const),
  ]);
}
