/**
 * Reads what an editable install of the function's own project would provide. No build backend runs, so editing the
 * code needs no build. The bundle is untrusted: a value that is not well-formed is left out.
 */
import { dirname, isAbsolute, join } from 'node:path';
import { parse } from 'smol-toml';
import { orNull } from '../../../base/lib/or-null.ts';
import { decodeText } from '../../bundle/text.ts';
import type { BundleFiles } from '../../bundle/types.ts';
import { ancestorsOf, isTable, listOf, type Table, tableAt } from '../inputs.ts';

const MAX_BYTES = 256 * 1024;
const MAX_ITEMS = 64;
const NAME = /^\w[\w.-]{0,99}$/;
const VERSION = /^\w[\w.+!]{0,99}$/;
/** MODULE or MODULE:OBJECT, which extras may follow. */
const REFERENCE = /^[\w.]{1,255}(?::[\w.]{1,255})?(?= ?\[|$)/;

export interface OwnProject {
  /** The directories of the bundle that may contain the project's packages. */
  readonly roots: readonly string[];
  /** Null for a project that only `setup.py` or `setup.cfg` describes. */
  readonly name: string | null;
  /** Null if the build backend computes it. */
  readonly version: string | null;
  /** MODULE:OBJECT by name, for each group. */
  readonly entryPoints: ReadonlyMap<string, ReadonlyMap<string, string>>;
}

export const scriptsOf = (project: OwnProject | null): ReadonlyMap<string, string> =>
  project?.entryPoints.get('console_scripts') ?? new Map();

const matching = (pattern: RegExp, value: unknown): string | null =>
  (typeof value === 'string' && pattern.exec(value)?.[0]) || null;

/** The source directories that setuptools, Hatch, Poetry, PDM, uv or maturin are configured with. */
function declaredRoots(tool: Table): unknown[] {
  const hatch = [tableAt(tool, 'hatch', 'build'), tableAt(tool, 'hatch', 'build', 'targets', 'wheel')];
  return [
    tableAt(tool, 'setuptools', 'package-dir')[''],
    tableAt(tool, 'setuptools', 'packages', 'find').where,
    ...hatch.map(({ packages }) => listOf(packages).map((path) => typeof path === 'string' && dirname(path))),
    ...hatch.map(({ sources }) => (isTable(sources) ? Object.keys(sources) : sources)),
    listOf(tableAt(tool, 'poetry').packages).map((each) => tableAt(each).from),
    tableAt(tool, 'pdm', 'build')['package-dir'],
    tableAt(tool, 'uv', 'build-backend')['module-root'],
    tableAt(tool, 'maturin')['python-source'],
  ].flat();
}

function rootsOf(directory: string, tool: Table): string[] {
  const roots = [...declaredRoots(tool).slice(0, MAX_ITEMS), 'src', '.']
    .flatMap((path) => (typeof path === 'string' && !isAbsolute(path) ? join(directory, path, '.') : []))
    .filter((path) => path.split('/')[0] !== '..' && !/\p{Cc}/u.test(path));
  return [...new Set(roots)];
}

function entryPointsOf(project: Table, poetry: Table): OwnProject['entryPoints'] {
  const named = (table: Table) =>
    Object.entries(table)
      .filter(([name]) => NAME.test(name))
      .slice(0, MAX_ITEMS);
  const groups = {
    console_scripts: { ...tableAt(poetry, 'scripts'), ...tableAt(project, 'scripts') },
    ...tableAt(poetry, 'plugins'),
    ...tableAt(project, 'entry-points'),
  };
  const referencesOf = (group: unknown) =>
    named(tableAt(group)).flatMap(([name, value]) => {
      const reference = matching(REFERENCE, value);
      return reference === null ? [] : [[name, reference] as const];
    });
  return new Map(named(groups).map(([name, group]) => [name, new Map(referencesOf(group))]));
}

/** Returns the nearest project above `entry`, or null if there is none. */
export async function readOwnProject(
  files: Pick<BundleFiles, 'read'>,
  entry: string,
): Promise<OwnProject | null> {
  for (const directory of ancestorsOf(entry)) {
    const [bytes, ...setup] = await Promise.all([
      files.read(join(directory, 'pyproject.toml'), MAX_BYTES),
      ...['setup.py', 'setup.cfg'].map((name) => files.read(join(directory, name), 0)),
    ]);
    // A deployment reports a file that does not parse.
    const table = tableAt(bytes && orNull(() => parse(decodeText(bytes))));
    const project = tableAt(table, 'project');
    const poetry = tableAt(table, 'tool', 'poetry');
    const name = matching(NAME, project.name ?? poetry.name);
    if (name === null && setup.every((each) => each === null)) continue;
    return {
      roots: rootsOf(directory, tableAt(table, 'tool')),
      name,
      version: matching(VERSION, project.version ?? poetry.version),
      entryPoints: entryPointsOf(project, poetry),
    };
  }
  return null;
}
