/** The language runtimes of a node, and the commands that the worker starts in a sandbox on their behalf. */
import type { Runtime } from '../../protocols/schema/function.ts';

export interface InstalledRuntime {
  /** Absolute path of the interpreter itself, never of a version manager's shim. */
  readonly executable: string;
  readonly platform: string;
  /** The parts of the installation that a sandbox must show besides `executable`. */
  readonly readOnly?: readonly string[];
}

export type InstalledRuntimes = Readonly<Partial<Record<Runtime, InstalledRuntime>>>;

export interface SandboxCommand {
  /** The first word is an absolute path. */
  readonly words: readonly [string, ...string[]];
  readonly variables: Readonly<Record<string, string>>;
  /** Files and directories of the node that the command must be able to read, at the same paths. */
  readonly readOnly: readonly string[];
}
