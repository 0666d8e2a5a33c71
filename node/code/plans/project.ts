/** What the rules read of a project. The text is untrusted, so their regular expressions must take linear time. */
import { dirname } from 'node:path';
import { parse, TomlError } from 'smol-toml';
import { orNull } from '../../base/lib/or-null.ts';
import { decodeText } from '../bundle/text.ts';
import type { BundleFiles } from '../bundle/types.ts';
import { stringOf, type Table, tableAt } from '../manifests/inputs.ts';

const MAX_BYTES = 256 * 1024;
/** Only such paths become words of a command, so that none needs quotes. */
const PLAIN = /^[\w][\w./-]{0,255}$/;

export class Project {
  readonly paths: readonly string[];
  readonly variables: Readonly<Record<string, string>>;
  readonly files: BundleFiles;
  readonly #all: ReadonlySet<string>;
  #directories: Set<string> | undefined;

  constructor(files: BundleFiles, variables: Readonly<Record<string, string>> = {}) {
    this.paths = files.paths.filter((path) => PLAIN.test(path));
    this.variables = variables;
    this.files = files;
    this.#all = new Set(files.paths);
  }

  has(path: string): boolean {
    return this.#all.has(path);
  }

  hasDirectory(path: string): boolean {
    if (this.#directories === undefined) {
      this.#directories = new Set(['.']);
      for (const file of this.files.paths)
        for (let each = dirname(file); !this.#directories.has(each); each = dirname(each))
          this.#directories.add(each);
      this.#directories.delete('.');
    }
    return this.#directories.has(path);
  }

  /** A missing file is empty, like one that cannot be parsed: its installer reports that. */
  async text(path: string, maxBytes = MAX_BYTES): Promise<string> {
    return decodeText((await this.files.read(path, maxBytes)) ?? new Uint8Array());
  }

  async table(path: string): Promise<Table> {
    const text = await this.text(path);
    return tableAt(orNull(() => (path.endsWith('.json') ? JSON.parse(text) : parse(text))));
  }

  /** Says why a TOML file is invalid, for those that no installer reads. */
  async syntaxProblem(path: string): Promise<string | undefined> {
    try {
      parse(await this.text(path));
      return undefined;
    } catch (error) {
      if (!(error instanceof TomlError)) throw error;
      return `${path} cannot be parsed: ${error.message.split('\n', 1)[0]} (line ${error.line})`;
    }
  }

  /** The function that Google's Functions Framework serves, if a variable or project.toml names it. */
  async functionTarget(): Promise<{ readonly name: string; readonly source: string } | null> {
    const file = await this.table('project.toml');
    const listed = [tableAt(file, 'build').env, tableAt(file, 'io', 'buildpacks', 'build').env].flat();
    const written = listed.map((each) => tableAt(each)).find(({ name }) => name === 'GOOGLE_FUNCTION_TARGET');
    const given = this.variables.FUNCTION_TARGET ?? this.variables.GOOGLE_FUNCTION_TARGET;
    const name = stringOf(given ?? written?.value);
    if (!/^[\w.-]{1,255}$/.test(name)) return null;
    return { name, source: given === undefined ? 'project.toml' : 'the variable FUNCTION_TARGET' };
  }
}

export const NO_TARGET = 'uses the Functions Framework: name the function with --env FUNCTION_TARGET=NAME';
