/** Flattens requirements files into lines that pip and uv read alike, and collects the local files that they name. */
import { dirname, join, relative } from 'node:path';
import { unescape as decodeUrl } from 'node:querystring';
import {
  type BuildInputs,
  DependencyError,
  listOf,
  notInBundle,
  pathInBundle,
  type Table,
  tableAt,
} from '../inputs.ts';
import { findWorkspace, locationOf, readToml, sourcesFor } from './sources.ts';
import { parseRequirement } from './specifiers.ts';

/**
 * The flattened requirements of a function. Local paths are relative to the directory of the dependency declaration.
 */
export interface Requirements {
  readonly packages: string[];
  readonly constraints: string[];
  readonly options: string[];
  /**
   * By package name, where to get each dependency of a local package. uv finds these sources by itself, but pip would
   * search the package index instead. A value is empty if only uv can express the source.
   */
  readonly sources: Record<string, string>;
}

type Role = 'packages' | 'constraints';

const SHORT_OPTIONS: Readonly<Record<string, string>> = {
  '-r': '--requirement',
  '-c': '--constraint',
  '-e': '--editable',
  '-f': '--find-links',
  '-i': '--index-url',
};
const LOCATION_OPTIONS = ['--find-links', '--index-url', '--extra-index-url'];
const REMOTE = /^(?!file:)[a-z][a-z+]*:\/\//i;
const LOCAL = /^(?:\.|file:)|[/\\]|\.(?:whl|zip|tar|tgz|tar\.\w+)$/;
const PROJECT_ROOT = /(?:file:\/{2,3})?\$\{PROJECT_ROOT\}/;

export class RequirementsReader {
  readonly result: Requirements = { packages: [], constraints: [], options: [], sources: {} };
  readonly #inputs: BuildInputs;
  readonly directory: string;
  readonly #seen = new Set<string>();

  constructor(inputs: BuildInputs, directory: string) {
    this.#inputs = inputs;
    this.directory = directory;
  }

  /** Reads the file that `source` includes as `reference`. Each file is read once, so circular includes terminate. */
  async include(source: string, reference: string, role: Role = 'packages'): Promise<void> {
    const path = pathInBundle(source, dirname(source), reference);
    if (!this.#isNew(`${role} ${path}`)) return;
    const text = await this.#inputs.text(path);
    if (text === null) throw notInBundle(source, reference);
    const lines = text
      .replace(/(?:^|[ \t])#.*/gm, '')
      .replaceAll('\\\n', '')
      .match(/\S[^\n]*/g);
    for (const line of lines ?? []) await this.add(path, line, role);
  }

  async add(source: string, text: string, role: Role = 'packages'): Promise<void> {
    this.#inputs.count(source);
    const line = text.replace(/\s+/g, ' ').trim().replace(PROJECT_ROOT, '.');
    refuseVariables(source, line);
    if (line.startsWith('-')) await this.#addOptions(source, line, role);
    else if (line !== '') this.result[role].push(await this.#localized(source, line));
  }

  /** Adds an option whose value may contain spaces and dashes. */
  async addOption(source: string, option: string, text: string): Promise<void> {
    this.#inputs.count(source);
    const value = text.replace(/\s/g, ' ').replace(PROJECT_ROOT, '.');
    refuseVariables(source, value);
    if (!LOCATION_OPTIONS.includes(option) || REMOTE.test(value)) {
      this.result.options.push(`${option} ${value}`.trim());
      return;
    }
    // Like pip, look next to the requirements file first.
    const nearby = pathInBundle(source, dirname(source), pathOf(value));
    const path = (await this.#inputs.add(nearby))
      ? nearby
      : await this.#inputs.require(source, this.directory, pathOf(value));
    this.result.options.push(`${option} ${this.#relative(path)}`);
  }

  /** Adds the local packages that a uv source names. Returns the source with their paths rewritten as `./path`. */
  async addSource(source: string, origin: unknown): Promise<Table[]> {
    const entries = listOf(origin).map((entry) => ({ ...tableAt(entry) }));
    for (const entry of entries)
      if (typeof entry.path === 'string')
        entry.path = this.#relative(await this.#addPackage(source, dirname(source), entry.path));
    return entries;
  }

  /** Whether the local package in the bundle directory `path` is a direct or indirect requirement. */
  hasPackage(path: string): boolean {
    return this.#seen.has(`package ${path}`);
  }

  async #addOptions(source: string, line: string, role: Role): Promise<void> {
    for (const part of line.split(/ (?=-)/)) {
      this.#inputs.count(source);
      const [, flag = '', argument = ''] = /^(--[\w-]+|-\w?)[ =]?(.*)$/.exec(part) ?? [];
      const option = SHORT_OPTIONS[flag] ?? flag;
      const value = argument.replace(/^(["'])(.*)\1$/, '$2');
      if (option === '--requirement') await this.include(source, value);
      else if (option === '--constraint') await this.include(source, value, 'constraints');
      // Install the package normally, because an editable install would point into the build directory.
      else if (option === '--editable')
        this.result[role].push(
          await this.#localized(source, /^\w[\w.-]*(?:\[|$)/.test(value) ? `./${value}` : value),
        );
      else await this.addOption(source, option, value);
    }
  }

  /** Rewrites a local package as `./path[extras]`, the only relative form that both installers accept. */
  async #localized(source: string, line: string): Promise<string> {
    const end = line.search(/ ?;| --|$/);
    const [prefix = '', namedExtras] = /^[\w.-]+ ?(\[[^\]]*\])? ?@ ?/.exec(line) ?? [];
    const location = line.slice(prefix.length, end);
    const extras = /\[[\w ,.-]*\]$/.exec(location)?.[0] ?? '';
    const reference = location.slice(0, location.length - extras.length);
    if (REMOTE.test(reference) || !LOCAL.test(reference)) return line;
    const path = await this.#addPackage(source, this.directory, pathOf(reference));
    return this.#relative(path) + (namedExtras ?? extras) + line.slice(end).replace(/^ ?; ?/, ' ; ');
  }

  async #addPackage(source: string, directory: string, reference: string): Promise<string> {
    const path = await this.#inputs.require(source, directory, reference);
    if (!this.#isNew(`package ${path}`)) return path;
    const project = join(path, 'pyproject.toml');
    if (!(await this.#inputs.has(project))) return path;
    const table = await readToml(this.#inputs, project);
    const workspace = await findWorkspace(this.#inputs, path);
    // uv reads every pyproject.toml of the workspace to find the package's sources.
    for (const member of workspace === null ? [] : [workspace.root, ...workspace.members.values()])
      await this.#inputs.add(join(member, 'pyproject.toml'));
    const { dependencies, 'optional-dependencies': extras, dynamic } = tableAt(table, 'project');
    const names = [dependencies, ...Object.values(tableAt(extras)), tableAt(table, 'build-system').requires]
      .flatMap(listOf)
      .map((line) => parseRequirement(String(line).trim())?.name);
    const isDynamic = !('project' in table) || listOf(dynamic).includes('dependencies');
    const own = tableAt(table, 'tool', 'uv', 'sources');
    for (const [name, origin] of sourcesFor(path, own, workspace)) {
      if (!names.includes(name) && !(isDynamic && name in own)) continue;
      this.#inputs.count(project);
      const location = locationOf(project, name, origin);
      const [entry] = await this.addSource(project, origin);
      this.result.sources[name] = location === null ? '' : String(entry?.path ?? location);
    }
    // Poetry's build backend turns path dependencies into URLs, so their directories are needed too.
    for (const origin of Object.values(tableAt(table, 'tool', 'poetry', 'dependencies')))
      await this.addSource(project, origin);
    return path;
  }

  #relative(path: string): string {
    return `./${relative(`/${this.directory}`, `/${path}`)}`;
  }

  #isNew(key: string): boolean {
    if (this.#seen.has(key)) return false;
    this.#seen.add(key);
    return true;
  }
}

function pathOf(reference: string): string {
  const path = reference.replace(/#egg=.*/, '');
  return path.startsWith('file:') ? decodeUrl(path.replace(/^file:(?:\/\/)?/, '')) : path;
}

export function refuseVariables(source: string, text: string): void {
  const variable = /\$\{\w+\}/.exec(text)?.[0];
  if (variable !== undefined)
    throw new DependencyError(
      `${source} uses ${variable}, but a build gets no variables or secrets of the function: configure the registry on the nodes`,
    );
}
