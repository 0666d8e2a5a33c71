/** A driver starts and supervises one process in a prepared workspace. */
import type { Outcome } from '../../../protocols/schema/outcome.ts';
import type { RunAccess } from '../isolation/types.ts';
import type { DiskUsage } from '../quota/disk-usage.ts';
import type { LaunchedProcess, LaunchFailure, LaunchSpec } from './launch.ts';
import type { ProcessControl } from './process-control.ts';

/** An absolute path and its arguments. */
export type Argv = readonly [string, ...string[]];

export interface ProcessExit {
  /** Whether the driver has removed the run directory. */
  readonly isRemoved: boolean;
  /** Whether the node ended the process. */
  readonly wasStopped: boolean;
}

export interface ProcessSpec {
  readonly launch: LaunchSpec;
  /** The run directory, which contains everything that the process can write. */
  readonly directory: string;
  readonly program: Argv;
  readonly environment: Readonly<Record<string, string>>;
  /** Standard input. */
  readonly input: string | null;
  readonly access: RunAccess;
  readonly control: ProcessControl;
  /** See `VolumeLease`. */
  readonly overflows?: readonly AbortSignal[];
  /** A file for the driver to copy into the run directory. */
  readonly file: { readonly source: string; readonly name: string } | null;
  /** Bytes that the node put into the run directory. */
  readonly bytes: number;
  /** Extra disk usage that this process is allowed on top of the node's disk limits. */
  readonly allowance: DiskUsage;
  /** Whether the driver may remove the run directory before `onExit`. */
  readonly mayRemove: boolean;
  /** Whether the process initializes and then waits for a run. */
  readonly isWarm: boolean;
  /** Called when no process is left. Resolves to whether the run directory is gone. Never rejects. */
  readonly onExit: (exit: ProcessExit) => Promise<boolean>;
}

export interface Driver {
  /**
   * Starts the process. A failure leaves nothing running. Throws when the machine is out of descriptors, processes or
   * memory.
   */
  start(spec: ProcessSpec, kill: AbortSignal): Promise<Outcome<LaunchedProcess, LaunchFailure>>;
}
