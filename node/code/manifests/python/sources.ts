/** Finds where uv gets each package from, using `[tool.uv.sources]` and the workspace around a project. */
import { join } from 'node:path';
import { parse } from 'smol-toml';
import {
  ancestorsOf,
  type BuildInputs,
  DependencyError,
  listOf,
  parseTable,
  type Table,
  tableAt,
} from '../inputs.ts';
import { between, findMembers } from '../members.ts';
import { normalizeName } from './specifiers.ts';

export interface UvWorkspace {
  readonly root: string;
  /** The parsed pyproject.toml of the workspace root. */
  readonly table: Table;
  /** The directories of the workspace members, by normalized package name. */
  readonly members: ReadonlyMap<string, string>;
}

export async function readToml(inputs: BuildInputs, path: string): Promise<Table> {
  return parseTable(path, (await inputs.text(path)) ?? '', parse);
}

/** Returns the uv workspace in which the project in `directory` is the root or a member, or null if there is none. */
export async function findWorkspace(inputs: BuildInputs, directory: string): Promise<UvWorkspace | null> {
  for (const root of ancestorsOf(join(directory, 'pyproject.toml'))) {
    const source = join(root, 'pyproject.toml');
    const table = await readToml(inputs, source);
    const patterns = workspacePatterns(table);
    if (patterns.length === 0) continue;
    const directories = [root, ...findMembers(inputs.files.paths, source, 'pyproject.toml', patterns)];
    if (!directories.includes(directory)) return null;
    const members = new Map<string, string>();
    for (const member of directories) {
      const { name } = tableAt(await readToml(inputs, join(member, 'pyproject.toml')), 'project');
      if (typeof name === 'string') members.set(normalizeName(name), member);
    }
    return { root, table, members };
  }
  return null;
}

export function workspacePatterns(pyproject: Table): string[] {
  const { members, exclude } = tableAt(pyproject, 'tool', 'uv', 'workspace');
  return [...listOf(members).map(String), ...listOf(exclude).map((pattern) => `!${pattern}`)];
}

/**
 * Returns the sources for the project in `directory`, by normalized package name. Paths are relative to `directory`.
 * Every workspace member becomes a path source, even if the author has not listed that member as a source.
 */
export function sourcesFor(
  directory: string,
  own: Table,
  workspace: UvWorkspace | null,
): Map<string, unknown> {
  const sources = new Map<string, unknown>();
  const add = (table: Table, base: string): void => {
    for (const [written, value] of Object.entries(table)) {
      const name = normalizeName(written);
      const moved = listOf(value).map((each) => {
        const { workspace: isMember, editable, ...entry } = tableAt(each);
        const member = isMember === true ? workspace?.members.get(name) : undefined;
        if (member !== undefined) return { ...entry, path: between(directory, member) };
        if (isMember) return { workspace: true };
        return typeof entry.path === 'string' && base !== directory
          ? { ...entry, path: join(between(directory, base), entry.path) }
          : entry;
      });
      sources.set(name, moved.length === 1 ? moved[0] : moved);
    }
  };
  for (const [name, member] of workspace?.members ?? [])
    sources.set(name, { path: between(directory, member) });
  if (workspace !== null) add(tableAt(workspace.table, 'tool', 'uv', 'sources'), workspace.root);
  add(own, directory);
  return sources;
}

/** Translates a uv package source to a path or URL. Returns null if only uv can express the source. */
export function locationOf(source: string, name: string, origin: unknown): string | null {
  if (listOf(origin).some((entry) => tableAt(entry).workspace))
    throw new DependencyError(
      `${source} depends on the workspace member ${name}, which is not in the bundle: deploy the root of the workspace, and name the handler with --handler`,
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
