/** What a node and the master need from a runtime. `registry.ts` lists the implementations. */
import type { Handler, Runtime } from '../../../protocols/schema/function.ts';
import type { Outcome } from '../../../protocols/schema/outcome.ts';
import type { BundleFiles } from '../bundle/types.ts';
import type { Outline } from './source-outline.ts';

export interface InstalledRuntime {
  /** Absolute path of the interpreter itself, never of a version manager's shim. */
  readonly executable: string;
  readonly platform: string;
  /** The parts of the installation that a sandbox must mount besides `executable`. */
  readonly readOnly?: readonly string[];
}

export interface Installation extends InstalledRuntime {
  readonly runtime: Runtime;
  /** Release numbers only, such as 3.13.1. */
  readonly version: string;
  /** The directory of the standard library, if that has no bytecode. */
  readonly uncompiledLibrary?: string;
}

export type InstalledRuntimes = Readonly<Partial<Record<Runtime, InstalledRuntime>>>;

export interface SandboxCommand {
  /** The argument vector, whose first word is an absolute path. */
  readonly words: readonly [string, ...string[]];
  readonly variables: Readonly<Record<string, string>>;
  /** Files and directories of the node that the command must be able to read, at the same paths. */
  readonly readOnly: readonly string[];
  /** Programs that come first on the command's PATH, by name. */
  readonly aliases?: Readonly<Record<string, string>>;
}

/** A function's Lambda layers, as the function sees them. */
export interface Layers {
  readonly directory: string;
  /** The directories in which its interpreter looks for packages, after the function's own. */
  readonly packages: readonly string[];
}

/** The directories of a function's code and dependencies, as the sandbox sees them. The caller mounts both. */
export interface Code {
  readonly codeDirectory: string;
  readonly environmentDirectory: string | null;
  /** The function's runtime revision. @default the latest */
  readonly revision?: number;
  /** The directory of a Python function's virtual environment, which refers to the other two. */
  readonly virtualEnvironment?: string | undefined;
  readonly layers?: Layers | undefined;
}

/** The installation that a function runs on, and that its dependencies were built for. */
export interface Interpreter {
  readonly language: Language;
  readonly installed: Installation;
}

export interface HandlerOptions extends Code {
  readonly handler: Handler;
  /** The interpreter to use. Null for a handler that names no language and has no dependencies. */
  readonly interpreter: Interpreter | null;
  /**
   * The file to which a single-use process writes its frames; its call arrives on standard input. Null for a resident
   * process, which uses pipes.
   */
  readonly responsePath: string | null;
  /** Whether the function is on the node's network. */
  readonly isNetworkShared: boolean;
  /** A web server's port, if the sandbox keeps it private on that network. */
  readonly privatePort?: number | undefined;
  /** How long a single-use web server may take to exit after its call. @default DEFAULT_GRACE_MS */
  readonly graceMs?: number | undefined;
  readonly healthPath?: string | undefined;
  readonly timeLimitMs?: number;
  /** The names of the function's own variables, including the secret ones. */
  readonly variables?: readonly string[];
  /** Present for a worker. */
  readonly processType?: string | undefined;
  readonly function: {
    readonly name: string;
    readonly version: number | string;
    readonly memoryBytes: number | null;
  };
}

/** Starts processes that speak the protocol of `protocol.ts`. */
export interface HandlerRuntime {
  /** The text that is shown as the command of a function with this runtime. */
  readonly command: string;
  handlerCommand(options: HandlerOptions): Outcome<SandboxCommand, string>;
}

/** Where a node looks for interpreters. */
export interface SearchPlaces {
  readonly searchPath: string;
  /** The daemon's variables, which locate the directories of version managers. */
  readonly environment: Readonly<Record<string, string | undefined>>;
}

export interface VersionRule {
  /** A PEP 440 specifier without spaces. */
  readonly versions: string;
  /** The file or setting that this version rule came from, for use in messages. */
  readonly source: string;
}

/** A runtime with an interpreter, of which a node may have several versions. */
export interface Language extends HandlerRuntime {
  /** The language's name in messages. */
  readonly title: string;
  /** Returns advice for the operator on installing `version`, which is given as its leading release numbers. */
  installAdvice(version: string): string;
  /**
   * Reads the interpreter version rules from the bundle's files. The function's `runtime` setting overrides a
   * preferred version, but not a required one.
   */
  versionRules?(
    files: BundleFiles,
    entry: string,
    hasSetting: boolean,
  ): Promise<Outcome<readonly VersionRule[], string>>;
  /** If a plain program's command starts with one of these names, the selected interpreter replaces that word. */
  readonly programNames: readonly string[];
  /** The directory in an environment that contains the executables of installed packages. */
  readonly packageCommands: string;
  /** How to recognize and scan the language's source files. Absent for a compiled language. */
  readonly source?: { readonly extensions: readonly string[]; outline(text: string): Outline };
  /** Interpreter options, then the program that compiles a function ahead of its starts, without running it. */
  readonly compiler?: readonly string[];
  /** Resolves a handler of a compiled language. The result is null if `wanted` is not a handler in this language. */
  findHandler?(files: BundleFiles, wanted: string): Outcome<Handler | null, string>;
  /** Lists paths that may be interpreters, best first. It starts no process, because nodes call it periodically. */
  candidates(places: SearchPlaces): Promise<readonly string[]>;
  /** Examines a candidate interpreter. Returns null if the candidate does not start or is too old. */
  probe(path: string, places: SearchPlaces): Promise<Installation | null>;
  /** Replaces the first word of a plain program's command. Interpreter options may follow. */
  scriptCommand(installed: Installation, code: Code): SandboxCommand;
  /** Variables that replace interpreter options for a web server, whose command starts the interpreter itself. */
  serverVariables?(memoryBytes: number | null): Readonly<Record<string, string>>;
}
