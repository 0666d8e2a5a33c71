/** Reads the dependencies in pyproject.toml, inline script metadata (PEP 723), a Pipfile or a lock file on its own. */
import { dirname, join } from 'node:path';
import { parse } from 'smol-toml';
import { decodeText } from '../../bundle/text.ts';
import { type BuildInputs, DependencyError, listOf, parseTable, type Table, tableAt } from '../inputs.ts';
import { applySettings, stringsOf } from './configuration.ts';
import { fromPdm } from './formats/pdm.ts';
import { fromPipenv } from './formats/pipenv.ts';
import { fromPoetry } from './formats/poetry.ts';
import { fromPylock } from './formats/pylock.ts';
import { emptyTranslation, type Translation } from './formats/translation.ts';
import { type Requirements, RequirementsReader } from './requirements.ts';
import { findWorkspace, locationOf, readToml, sourcesFor, type UvWorkspace } from './sources.ts';
import { parseRequirement } from './specifiers.ts';

export interface PythonProject {
  readonly source: string;
  /**
   * The requirements of each platform variant, keyed by the suffix of the file name, such as `3.11` or `arm.3.11`. The
   * default variant has the empty suffix.
   */
  readonly variants: Readonly<Record<string, Requirements>>;
  readonly requiresPython?: string;
  /** The path of the author's lock file in the bundle. */
  readonly lockFile?: string | undefined;
  /** `[tool.uv]` settings that have no pip equivalent, and the dependencies whose sources those settings define. */
  readonly uv?: { readonly settings: Table; readonly dependencies: readonly string[] };
}

const MAX_SCRIPT_BYTES = 4 * 1024 ** 2;
/** The lock files that may accompany a pyproject.toml, in order of precedence. */
export const PYPROJECT_LOCKS = ['uv.lock', 'poetry.lock', 'pdm.lock', 'pylock.toml'];

/** Reads the inline script metadata (PEP 723) of `entry`. Returns null if the file has no `script` block. */
export async function readInlineMetadata(inputs: BuildInputs, entry: string): Promise<PythonProject | null> {
  const text = decodeText((await inputs.files.read(entry, MAX_SCRIPT_BYTES)) ?? new Uint8Array());
  const [, block, second] = text.split(/^# \/\/\/ script[ \t]*\n/m, 3);
  if (block === undefined) return null;
  if (second !== undefined) throw new DependencyError(`${entry} has two "# /// script" blocks: keep one`);
  const lines = block.slice(0, `${block}\n`.search(/^(?!#)/m)).split('\n');
  const end = lines.findLastIndex((line) => line.trimEnd() === '# ///');
  if (end < 0)
    throw new DependencyError(`the "# /// script" block of ${entry} is not closed: end it with "# ///"`);
  const toml = lines.slice(0, end).map((line) => line.replace(/^# ?/, ''));
  const table = parseTable(`the script block of ${entry}`, toml.join('\n'), parse);
  const [lockFile] = await inputs.existing('.', [`${entry}.lock`]);
  const project = await assemble(inputs, entry, standard(entry, { project: table, tool: table.tool }), {
    lockFile,
  });
  return project ?? { source: entry, variants: {} };
}

function standard(source: string, table: Table): Translation {
  const project = tableAt(table, 'project');
  const uv = tableAt(table, 'tool', 'uv');
  const requiresPython = project['requires-python'];
  return {
    ...emptyTranslation(),
    dependencies: stringsOf(source, project, 'dependencies'),
    uv: { ...uv, sources: tableAt(uv, 'sources') },
    ...(typeof requiresPython === 'string' && { requiresPython }),
  };
}

/** Merges two translations. Where they conflict, the settings of `first` win. */
const combine = (first: Translation, second: Translation): Translation => ({
  ...second,
  ...first,
  dependencies: [...first.dependencies, ...second.dependencies],
  options: [...second.options, ...first.options],
  uv: { ...second.uv, ...first.uv, sources: { ...second.uv.sources, ...first.uv.sources } },
});

export async function readPyproject(inputs: BuildInputs, directory: string): Promise<PythonProject | null> {
  const source = join(directory, 'pyproject.toml');
  if (!(await inputs.has(source))) return null;
  const table = await readToml(inputs, source);
  const workspace = await findWorkspace(inputs, directory);
  const root = workspace?.root ?? directory;
  const [lock] = await inputs.existing(root, PYPROJECT_LOCKS);
  const foreign = combine(
    fromPoetry(source, table, lock !== undefined),
    fromPdm(source, table, lock !== undefined),
  );
  const declared = combine(standard(source, table), foreign);
  const isDynamic =
    listOf(tableAt(table, 'project').dynamic).includes('dependencies') && foreign.dependencies.length === 0;
  const files = isDynamic
    ? listOf(tableAt(table, 'tool', 'setuptools', 'dynamic', 'dependencies').file).map(String)
    : [];
  if (isDynamic && files.length === 0 && !('poetry' in tableAt(table, 'tool')))
    throw new DependencyError(
      `${source} has dynamic dependencies: list them in [project] or in requirements.txt`,
    );
  return assemble(inputs, source, declared, { lockFile: lock && join(root, lock), workspace, files });
}

/** Reads a Pipfile or, if there is none, a lock file that declares all dependencies by itself. */
export async function readOtherFormats(
  inputs: BuildInputs,
  directory: string,
): Promise<PythonProject | null> {
  const [name] = await inputs.existing(directory, ['Pipfile', 'pylock.toml', 'Pipfile.lock']);
  if (name === undefined) return null;
  const source = join(directory, name);
  if (name === 'pylock.toml')
    return assemble(inputs, source, fromPylock(source, await readToml(inputs, source)), {});
  const [lockFile] = await inputs.existing('.', [join(directory, 'Pipfile.lock')]);
  if (name === 'Pipfile.lock') {
    const lock = parseTable(source, (await inputs.text(source)) ?? '', JSON.parse);
    return assemble(
      inputs,
      source,
      fromPipenv(source, tableAt(lock, 'default'), tableAt(lock, '_meta').sources),
      { lockFile },
    );
  }
  const pipfile = await readToml(inputs, source);
  const declared = fromPipenv(source, tableAt(pipfile, 'packages'), pipfile.source);
  if (tableAt(pipfile, 'pipenv').allow_prereleases === true) declared.options.push('--pre');
  return assemble(inputs, source, declared, { lockFile });
}

interface Surroundings {
  readonly lockFile?: string | undefined;
  readonly workspace?: UvWorkspace | null;
  /** Requirements files to include. */
  readonly files?: readonly string[];
}

async function assemble(
  inputs: BuildInputs,
  source: string,
  { dependencies: lines, options, uv, requiresPython }: Translation,
  { lockFile, workspace = null, files = [] }: Surroundings,
): Promise<PythonProject | null> {
  if (lines.length + files.length === 0) return null;
  const directory = dirname(source);
  const reader = new RequirementsReader(inputs, directory);
  // uv takes the settings of a workspace from its root. A member may only add indexes.
  const root = workspace?.root ?? directory;
  const shared = tableAt(workspace?.table, 'tool', 'uv');
  const index = [...listOf(uv.index), ...listOf(shared.index)];
  const given = root === directory ? uv : { ...shared, ...(index.length > 0 && { index }) };
  const settings = await applySettings(inputs, reader, {
    root,
    source: root === directory ? source : join(root, 'pyproject.toml'),
    given,
  });
  for (const option of options) await reader.add(source, option);
  for (const file of files) await reader.include(source, file);
  const sources = sourcesFor(directory, uv.sources, workspace);
  const dependencies: string[] = [];
  for (const line of lines) {
    const requirement = parseRequirement(line.replace(/\s+/g, ' ').trim());
    const origin = requirement === null ? undefined : sources.get(requirement.name);
    if (requirement === null || origin === undefined) {
      await reader.add(source, line);
      continue;
    }
    const { name, extras, marker } = requirement;
    const location = locationOf(source, name, origin);
    if (location !== null) await reader.add(source, `${name}${extras} @ ${location} ${marker}`);
    else {
      inputs.count(source);
      dependencies.push(line);
      settings.sources = { ...tableAt(settings.sources), [name]: await reader.addSource(source, origin) };
    }
  }
  // No version satisfies `<0`. A package that needs one of these workspace members therefore fails to install, instead
  // of fetching a package with the same name from an index.
  for (const [name, path] of workspace?.members ?? [])
    if (!reader.hasPackage(path)) reader.result.constraints.push(`${name}<0`);
  return {
    source,
    variants: { '': reader.result },
    lockFile,
    ...(requiresPython !== undefined && { requiresPython }),
    ...(Object.keys(settings).length > 0 && { uv: { settings, dependencies } }),
  };
}
