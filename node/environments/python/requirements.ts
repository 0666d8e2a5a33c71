/** Flattens requirements files into lines that pip and uv read alike, and collects the local files that they name. */
import { dirname, join, relative } from 'node:path';
import { unescape as decodeUrl } from 'node:querystring';
import { parse } from 'smol-toml';
import {
  type BuildInputs,
  DependencyError,
  listOf,
  notInBundle,
  parseTable,
  pathInBundle,
  type Table,
  tableAt,
} from '../inputs.ts';

/** Local paths are relative to the directory of the declaration. */
export interface Requirements {
  readonly packages: string[];
  readonly constraints: string[];
  readonly options: string[];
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
  readonly result: Requirements = { packages: [], constraints: [], options: [] };
  readonly #inputs: BuildInputs;
  readonly #directory: string;
  readonly #seen = new Set<string>();

  constructor(inputs: BuildInputs, directory: string) {
    this.#inputs = inputs;
    this.#directory = directory;
  }

  /** Reads the file that `source` names by `reference`. Each file is read once, so a cycle ends. */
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
    const variable = /\$\{\w+\}/.exec(line)?.[0];
    if (variable !== undefined)
      throw new DependencyError(
        `${source} uses ${variable}, but a build gets no variables or secrets of the function: configure the registry on the nodes`,
      );
    if (line.startsWith('-')) await this.#addOptions(source, line, role);
    else if (line !== '') this.result[role].push(await this.#localized(source, line));
  }

  /** Adds the local packages in a `[tool.uv]` table, which uv follows by itself. */
  async addUvSources(source: string, uv: Table): Promise<void> {
    for (const entry of Object.values(tableAt(uv, 'sources')).flatMap(listOf)) {
      const { path } = tableAt(entry);
      if (typeof path === 'string') await this.#addPackage(source, dirname(source), path);
    }
  }

  async #addOptions(source: string, line: string, role: Role): Promise<void> {
    for (const part of line.split(/ (?=-)/)) {
      this.#inputs.count(source);
      const [, flag = '', argument = ''] = /^(--[\w-]+|-\w?)[ =]?(.*)$/.exec(part) ?? [];
      const option = SHORT_OPTIONS[flag] ?? flag;
      const value = argument.replace(/^(["'])(.*)\1$/, '$2');
      if (option === '--requirement') await this.include(source, value);
      else if (option === '--constraint') await this.include(source, value, 'constraints');
      // An editable install would point into the build directory.
      else if (option === '--editable')
        this.result[role].push(
          await this.#localized(source, /^\w[\w.-]*(?:\[|$)/.test(value) ? `./${value}` : value),
        );
      else if (LOCATION_OPTIONS.includes(option) && !REMOTE.test(value)) {
        // Like pip, look next to the requirements file first.
        const nearby = pathInBundle(source, dirname(source), pathOf(value));
        const path = (await this.#inputs.add(nearby))
          ? nearby
          : await this.#inputs.require(source, this.#directory, pathOf(value));
        this.result.options.push(`${option} ${this.#relative(path)}`);
      } else this.result.options.push(`${option} ${value}`.trim());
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
    const path = await this.#addPackage(source, this.#directory, pathOf(reference));
    return this.#relative(path) + (namedExtras ?? extras) + line.slice(end).replace(/^ ?; ?/, ' ; ');
  }

  async #addPackage(source: string, directory: string, reference: string): Promise<string> {
    const path = await this.#inputs.require(source, directory, reference);
    if (!this.#isNew(`package ${path}`)) return path;
    const project = join(path, 'pyproject.toml');
    const table = parseTable(project, (await this.#inputs.text(project)) ?? '', parse);
    await this.addUvSources(project, tableAt(table, 'tool', 'uv'));
    return path;
  }

  #relative(path: string): string {
    return `./${relative(`/${this.#directory}`, `/${path}`)}`;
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
