/** Reads dependencies that are declared in TOML: pyproject.toml (PEP 621) and inline script metadata (PEP 723). */
import { dirname, join } from 'node:path';
import { parse } from 'smol-toml';
import { decodeText } from '../../bundle/text.ts';
import {
  type BuildInputs,
  DependencyError,
  listOf,
  parseTable,
  pick,
  type Table,
  tableAt,
} from '../inputs.ts';
import { type Requirements, RequirementsReader } from './requirements.ts';
import { normalizeName, parseRequirement } from './specifiers.ts';

export interface PythonProject {
  readonly source: string;
  /** By the suffix of the requirements file, such as `3.11` or `arm.3.11`. The empty suffix is the default. */
  readonly variants: Readonly<Record<string, Requirements>>;
  readonly requiresPython?: string;
  /** The path of the author's uv or Poetry lock file. */
  readonly lockFile?: string | undefined;
  /** `[tool.uv]` settings that pip has no equivalent for, and the dependencies whose sources are among them. */
  readonly uv?: { readonly settings: Table; readonly dependencies: readonly string[] };
}

const MAX_SCRIPT_BYTES = 4 * 1024 ** 2;
/** `[tool.uv]` keys that have no effect on the installed packages, or are translated here. */
const PORTABLE_UV_KEYS = [
  'build-backend',
  'cache-dir',
  'cache-keys',
  'compile-bytecode',
  'conflicts',
  'constraint-dependencies',
  'default-groups',
  'dependency-groups',
  'dev-dependencies',
  'environments',
  'link-mode',
  'managed',
  'package',
  'python-downloads',
  'python-preference',
  'required-environments',
  'required-version',
  'sources',
  'workspace',
];

/** Returns null if the file has no `script` block. */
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
  return readTables(inputs, entry, { project: table, tool: table.tool }, [`${entry}.lock`]);
}

export async function readPyproject(inputs: BuildInputs, directory: string): Promise<PythonProject | null> {
  const source = join(directory, 'pyproject.toml');
  const text = await inputs.text(source);
  if (text === null) return null;
  const table = parseTable(source, text, parse);
  const poetry = tableAt(table, 'tool', 'poetry');
  if ('source' in poetry || Object.keys(tableAt(poetry, 'dependencies')).some((name) => name !== 'python'))
    throw new DependencyError(
      `${source} declares dependencies or sources in [tool.poetry], which is not supported: use [project] dependencies, or run "poetry export -o requirements.txt"`,
    );
  return readTables(inputs, source, table, [join(directory, 'uv.lock'), join(directory, 'poetry.lock')]);
}

async function readTables(
  inputs: BuildInputs,
  source: string,
  table: Table,
  lockFiles: readonly string[],
): Promise<PythonProject> {
  const project = tableAt(table, 'project');
  const uvFile = join(dirname(source), 'uv.toml');
  const uv = {
    ...tableAt(table, 'tool', 'uv'),
    ...parseTable(uvFile, (await inputs.text(uvFile)) ?? '', parse),
  };
  const reader = new RequirementsReader(inputs, dirname(source));
  if (listOf(project.dynamic).includes('dependencies')) {
    const files = listOf(tableAt(table, 'tool', 'setuptools', 'dynamic', 'dependencies').file);
    if (files.length === 0)
      throw new DependencyError(
        `${source} has dynamic dependencies: list them in [project] or in requirements.txt`,
      );
    for (const file of stringsOf(source, { file: files }, 'file')) await reader.include(source, file);
  }
  for (const line of stringsOf(source, uv, 'constraint-dependencies'))
    await reader.add(source, line, 'constraints');

  const sources = new Map(
    Object.entries(tableAt(uv, 'sources')).map(([name, value]) => [normalizeName(name), value]),
  );
  const settings = pick(
    uv,
    Object.keys(uv).filter((key) => !PORTABLE_UV_KEYS.includes(key)),
  );
  const dependencies: string[] = [];
  for (const line of stringsOf(source, project, 'dependencies')) {
    const requirement = parseRequirement(line.replace(/\s+/g, ' ').trim());
    const origin = requirement === null ? undefined : sources.get(requirement.name);
    const location = locationOf(source, origin);
    if (requirement === null || origin === undefined) await reader.add(source, line);
    else if (location !== null)
      await reader.add(
        source,
        `${requirement.name}${requirement.extras} @ ${location} ${requirement.marker}`,
      );
    else {
      inputs.count(source);
      dependencies.push(line);
      settings.sources = Object.assign(tableAt(settings.sources), { [requirement.name]: origin });
    }
  }
  await reader.addUvSources(source, settings);

  let lockFile: string | undefined;
  for (const path of lockFiles) if (lockFile === undefined && (await inputs.has(path))) lockFile = path;
  const requiresPython = project['requires-python'];
  return {
    source,
    variants: { '': reader.result },
    lockFile,
    ...(typeof requiresPython === 'string' && { requiresPython }),
    ...(Object.keys(settings).length > 0 && { uv: { settings, dependencies } }),
  };
}

/** Translates an entry of `[tool.uv.sources]` to a path or URL. Returns null if only uv can express it. */
function locationOf(source: string, origin: unknown): string | null {
  if (listOf(origin).some((entry) => tableAt(entry).workspace))
    throw new DependencyError(
      `${source} depends on a uv workspace member, which is not supported: use { path = "..." } as its source`,
    );
  const fields = Object.entries(tableAt(origin)).filter(([, value]) => typeof value === 'string');
  const { path, url, git, rev, tag, branch, subdirectory, marker, extra, group } = Object.fromEntries(fields);
  if (marker || extra || group) return null;
  const fragment = subdirectory ? `#subdirectory=${subdirectory}` : '';
  const reference = rev ?? tag ?? branch;
  if (git) return `git+${git}${reference ? `@${reference}` : ''}${fragment}`;
  if (url) return `${url}${fragment}`;
  return path ? `file:${path}` : null;
}

function stringsOf(source: string, table: Table, key: string): string[] {
  const value = table[key] ?? [];
  if (Array.isArray(value) && value.every((item) => typeof item === 'string')) return value;
  throw new DependencyError(`"${key}" in ${source} must be a list of strings`);
}
