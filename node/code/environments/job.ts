/** What the daemon passes to the build program. */
import { join } from 'node:path';
import type { BuildStep } from '../../../protocols/schema/function.ts';
import { CONFIG_FILE, PROCFILE } from '../../../protocols/schema/function-config.ts';
import type { SandboxCommand } from '../runtimes/types.ts';

/** The part of a request that only the stage `build` has. */
export interface CommandRequest {
  /** The shell command. */
  readonly text: string;
  /** An empty, writable directory. It receives a copy of the source, and its final content is the result. */
  readonly treeDirectory: string;
  /** What a shell needs to find the function's interpreter and installed packages. */
  readonly shell: Omit<SandboxCommand, 'words'>;
  /** The function's variables, including the secret variables that were named for the build. */
  readonly variables: Readonly<Record<string, string>>;
  /** The program that stands in for Yarn. Absent before runtime revision 4, which also prunes and keeps packages. */
  readonly launcher?: string;
}

/** A request to run one build step. Its paths are as the sandbox sees them. */
export interface BuildRequest {
  readonly step: BuildStep;
  readonly entry: string;
  readonly codeDirectory: string;
  readonly workDirectory: string;
  /** Whether the build can reach the network only through the node's proxy. @default false */
  readonly isProxied?: boolean;
  /** The build's tenant, if it must not get the credentials in the operator's settings. */
  readonly withheldFrom?: string;
  readonly command?: CommandRequest;
}

/** The only argument of the build program, as JSON. */
export interface BuildJob extends Omit<BuildRequest, 'command'> {
  readonly interpreter: string;
  readonly installer: {
    readonly name: 'uv' | 'pip' | 'npm' | 'maven';
    readonly words: readonly [string, ...string[]];
  };
  /** For a build command, whose `installer` is npm: the installer of Python packages, if the node has Python. */
  readonly pythonInstaller?: BuildJob['installer'] | undefined;
  readonly searchPath: string;
  /** The path of the proxy's relay program, or null if the build uses the host's network. */
  readonly relay: string | null;
  /** What to add to the error if the build fails. */
  readonly advice?: string;
}

export interface InstallerSettings {
  readonly variables: Record<string, string>;
  /** File contents by path, relative to the home directory of the build. */
  readonly files: Record<string, string>;
  /** The build command. It travels with the settings, because its variables may be secret. */
  readonly command?: CommandRequest | undefined;
}

/**
 * The environment variable that holds InstallerSettings as JSON. The settings may contain credentials, and a
 * command-line argument would be visible to every user.
 */
export const SETTINGS_VARIABLE = 'FSCHED_BUILD_SETTINGS';

/** The files at the top of a bundle that hold settings. They are no input of a build command, and not in its result. */
export const SETTINGS_FILES: readonly string[] = [CONFIG_FILE, PROCFILE];

export const scratchOf = (workDirectory: string): string => join(workDirectory, 'build');
export const homeOf = (workDirectory: string): string => join(scratchOf(workDirectory), 'home');
