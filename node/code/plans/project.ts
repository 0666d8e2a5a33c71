/** What the rules read of a project. The text is untrusted, so their regular expressions must take linear time. */
import { dirname } from 'node:path';
import { parse, TomlError } from 'smol-toml';
import type { FunctionConfig } from '../../../protocols/schema/function-config.ts';
import { orNull } from '../../base/lib/or-null.ts';
import { decodeText } from '../bundle/text.ts';
import type { BundleFiles } from '../bundle/types.ts';
import { stringOf, type Table, tableAt } from '../manifests/inputs.ts';

const MAX_BYTES = 256 * 1024;
/** Only such paths become words of a command, so that none needs quotes. */
const PLAIN = /^[\w][\w./-]{0,255}$/;

/** A command, and the file that it follows from. */
export interface Choice {
  readonly command: string;
  readonly source: string;
  /** Whether the command runs the start script of package.json. */
  readonly isStartScript?: true;
}

/** A warning about a project. */
export interface Note {
  readonly text: string;
  /**
   * The setting that it asks for. `development` is about a development server, which may explain a failed start,
   * because the build removes the development packages.
   */
  readonly topic?: 'build' | 'release' | 'runtime' | 'development';
}

export const textsOf = (notes: readonly Note[]): string[] => notes.map(({ text }) => text);

/** One way to run the project. `problem` says why it was recognized, but has no command. */
export interface Finding {
  readonly serve?: Choice;
  readonly build?: Choice;
  /** The builds whose results `build` needs. */
  readonly assets?: readonly Choice[];
  readonly problem?: string;
  /** Whether the problem is that the start script is a development server, as that of a static site is. */
  readonly isOnlyDevelopment?: boolean;
  readonly notes?: readonly Note[];
  /** The port of a server that ignores $PORT, which the function needs as its setting `port`. */
  readonly port?: number;
  /** Counts only if no other finding has a server, because it may be a tool beside the application. */
  readonly isSecondary?: true;
  /** Chosen only if nothing else starts the project, not even a Dockerfile. */
  readonly isFallback?: true;
  /** A fallback that replaces a command which cannot start. It still rivals other servers, and rules out a site. */
  readonly isRepair?: true;
  /** Why this is only offered to the user, and never chosen. */
  readonly doubt?: string;
}

/** A start that is never chosen. Its builds are complete, so no other rule adds to them. */
export interface Offer {
  readonly settings: Pick<FunctionConfig, 'serve' | 'static' | 'static_fallback'>;
  readonly builds: readonly string[];
  readonly source: string;
  readonly doubt: string;
}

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
