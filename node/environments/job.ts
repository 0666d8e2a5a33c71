/** What the daemon passes to the build program. */
import { join } from 'node:path';
import type { BuildStep } from '../../protocols/schema/function.ts';

/** A request to run one build step. Its paths are as the sandbox sees them. */
export interface BuildRequest {
  readonly step: BuildStep;
  readonly entry: string;
  readonly codeDirectory: string;
  readonly workDirectory: string;
  /** Whether the build can reach the network only through the node's proxy. @default false */
  readonly isProxied?: boolean;
}

/** The only argument of the build program, as JSON. */
export interface BuildJob extends BuildRequest {
  readonly interpreter: string;
  readonly installer: {
    readonly name: 'uv' | 'pip' | 'npm' | 'maven';
    readonly words: readonly [string, ...string[]];
  };
  readonly searchPath: string;
  /** The path of the proxy's relay program, or null if the build uses the host's network. */
  readonly relay: string | null;
}

export interface InstallerSettings {
  readonly variables: Record<string, string>;
  /** File contents by path, relative to the home directory of the build. */
  readonly files: Record<string, string>;
}

/**
 * The environment variable that holds InstallerSettings as JSON. The settings may contain credentials, and a
 * command-line argument would be visible to every user.
 */
export const SETTINGS_VARIABLE = 'FSCHED_BUILD_SETTINGS';

export const scratchOf = (workDirectory: string): string => join(workDirectory, 'build');
export const homeOf = (workDirectory: string): string => join(scratchOf(workDirectory), 'home');
