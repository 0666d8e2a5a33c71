/** The contract between a workspace and its steps. */

import type { WritableBlobStore } from '../../../protocols/blob/index.ts';
import { type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import type { TenantMutex } from '../../base/lib/tenant-shares.ts';
import type { BundleLease, Bundles, EntryCache } from '../../code/bundle/types.ts';
import type { Builder } from '../../code/environments/builder.ts';
import type { BuildNetwork } from '../../code/environments/proxy/build-network.ts';
import type { BuildRoutes } from '../../code/environments/proxy/dialer.ts';
import type { BuildProxy } from '../../code/environments/proxy/server.ts';
import type { Images } from '../../code/images/image-store.ts';
import type { Installation, Interpreter, Layers } from '../../code/runtimes/types.ts';
import type { CommandFailure } from '../command.ts';
import type { Firewall } from '../firewall/firewall.ts';
import type { ResolverFiles } from '../firewall/resolver-files.ts';
import type { AccountFiles } from '../isolation/accounts.ts';
import type { Isolator } from '../isolation/isolator.ts';
import type { RunAccess } from '../isolation/types.ts';
import type { Owner } from '../isolation/work-directory.ts';
import type { Argv, ProcessSpec } from '../process/driver.ts';
import type { InstanceApis } from '../process/instance-apis.ts';
import type { Collected, LaunchFailure, LaunchSpec } from '../process/launch.ts';
import type { ProcessControl } from '../process/process-control.ts';
import type { AcquireVolume } from '../process/volumes.ts';
import type { CleanupRetry } from './cleanup-retry.ts';

export type Variables = Readonly<Record<string, string>>;

/** What deployed functions, builds, inputs and outputs need from the node. */
export interface FunctionServices {
  readonly bundles: Bundles;
  readonly cache: EntryCache;
  readonly images: Pick<Images, 'acquire'>;
  /** The node's interpreters. The default interpreter of each language comes first. */
  readonly runtimes: () => readonly Installation[];
  /** Returns the dependency builder for an interpreter. The field is null if the operator has turned builds off. */
  readonly builder: ((interpreter: Installation) => Promise<Pick<Builder, 'command'>>) | null;
  readonly buildProxy: {
    readonly mode: BuildNetwork;
    create(tenant: string, routes: BuildRoutes): BuildProxy;
  };
  /** See `isSharedWith`. */
  readonly sharedWith: readonly string[];
  readonly blobs: Pick<WritableBlobStore, 'ingest'>;
  /** Returns the path of a blob, fetching it if needed. Resolves with null if no member has the blob. */
  readonly blobPath: (sha256: string) => Promise<string | null>;
  readonly maxFileBytes: number;
  /**
   * Called before a run gets network access as the daemon's own user. The returned function is called when the run is
   * gone.
   */
  readonly guardLoopback: () => () => void;
}

export interface WorkspaceServices {
  readonly isolator: Isolator;
  readonly firewall: Pick<Firewall, 'hasRules' | 'admit'>;
  readonly resolverFiles: Pick<ResolverFiles, 'pathOf'>;
  readonly instanceApis: Pick<InstanceApis, 'add'>;
  readonly searchPath: string;
  readonly lang: string;
  readonly accounts: AccountFiles;
  readonly diskLimitBytes: number | null;
  /** Looks a name up in the search path. */
  readonly findProgram: (name: string) => Promise<Outcome<string, CommandFailure>>;
  /** Why the disk is too full for more data, or null if it has space. */
  readonly shortage: () => string | null;
  /** Archives are unpacked one at a time, because the Raft log needs the same thread pool. */
  readonly unpacking: TenantMutex;
  readonly leftovers: CleanupRetry;
  readonly acquireVolume?: AcquireVolume | undefined;
  /** Finds a function's compiled code, given the directories of its bundles. */
  readonly compiler?: {
    find(
      run: LaunchSpec,
      interpreter: Interpreter,
      bundles: NonNullable<RunAccess['bundles']>,
    ): BundleLease | null;
  };
  readonly functions: () => FunctionServices;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface RunRequest extends LaunchSpec {
  readonly kill: AbortSignal;
  /** Whether the process is for the warm pool. */
  readonly isWarm: boolean;
}

export interface RunContext extends RunRequest {
  /** The run directory. Only the daemon can enter it until all steps are prepared. */
  readonly directory: string;
  /** The working directory, a child of the run directory. */
  readonly cwd: string;
  readonly owner: Owner;
}

export interface ImagePlan {
  /** The command to start. Its first word is an absolute path in the image. */
  readonly program: Argv;
  /** The image's variables. They override the runtime's variables, and the task's variables override both. */
  readonly variables: Variables;
  readonly accounts: AccountFiles;
  /** The home directory of the image's user. Absent unless the image is writable. */
  readonly home?: string;
}

/** The process to start. Each step reads what earlier steps have set and adds its own part. */
export interface LaunchPlan {
  program: Argv;
  /** The environment variables that the node sets. A task cannot override them. */
  environment: Variables;
  /** Variables of the language runtime. They may point into the task's code. */
  runtimeVariables: Variables;
  /** Returns variables that the function's own override, given those. */
  defaultVariables?: (own: Variables) => Variables;
  /** Returns variables that replace the function's own, given those. */
  amendedVariables?: (own: Variables) => Variables;
  /**
   * Returns the standard input. It is called just before the process starts, because a handler's call contains its
   * deadline.
   */
  input: () => string | null;
  /** Where the program sees its code. */
  codeDirectory: string;
  /** The runtime revision of the function. */
  readonly revision: number;
  /** Where the program sees its dependencies. */
  environmentDirectory: string | null;
  /** The directory of a Python function's virtual environment, if it has one. */
  virtualEnvironment?: string;
  layers?: Layers;
  /** See `VolumeLease`. */
  overflows?: readonly AbortSignal[];
  /** The container image that is the run's root, or null if there is none. */
  image: ImagePlan | null;
  file: ProcessSpec['file'];
  bytes: number;
  readonly allowance: { bytes: number; files: number };
  readonly access: RunAccess;
  readonly control: ProcessControl;
}

export type Preparation = Outcome<void, LaunchFailure>;
export const PREPARED: Preparation = succeed(undefined);

export interface Step {
  prepare(plan: LaunchPlan): Promise<Preparation>;
  /** Runs after the last process has exited. Everything in the run directory is untrusted by then. */
  collect?(wasStopped: boolean): Promise<Collected>;
  /** Runs once if `prepare` was called, even if that failed. */
  cleanup?(): Promise<void> | void;
}

/** Returns null if the run does not need the step. */
export type StepFactory = (run: RunContext, services: WorkspaceServices) => Step | null;

/** @throws ENOSPC if the disk is down to the node's reserve */
export function checkSpace({ shortage }: WorkspaceServices): void {
  const reason = shortage();
  if (reason !== null) throw Object.assign(new Error(reason), { code: 'ENOSPC' });
}
