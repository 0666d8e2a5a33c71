/** What a process needs of the node's volumes, and what they need of it. */
import type { Outcome } from '../../../protocols/schema/outcome.ts';
import type { Workload } from '../workload.ts';

/** A resident process, which can be asked to give up its volumes. */
export interface VolumeUser {
  /** Whether a durable run uses it, or waits for it to load. */
  readonly hasRun: boolean;
  /** Whether the calls that it was started for have had no chance yet. */
  readonly isStarting: boolean;
  /** Asks it to take no further durable run for a moment. */
  noteWanted(): void;
  /** Tells it whether another process uses the volume, which must not wait for a lock of a frozen one. */
  setShared(isShared: boolean): void;
  /** Finishes its calls, and stops. It may be called repeatedly. */
  giveWay(): void;
}

export interface VolumeLease {
  readonly source: string;
  readonly sizeBytes: number;
  /** Anything but `write` applies to a full volume without a file system of its own. */
  readonly access: 'write' | 'read' | 'delete';
  /** Aborts, with the reason as text, if the process must be killed because the volume grows beyond its size. */
  readonly overflow: AbortSignal;
  /** Call this with the program's pid once it runs. */
  started(pid: number): void;
  /** Call this once the process is dead. */
  release(): void;
}

export interface VolumeOrder {
  readonly name: string;
  /** Identifies the process: its orders for all its volumes have the same object. */
  readonly workload: Workload;
  readonly user: VolumeUser | undefined;
  /** The directory of the node that the volume hides, whose files a new volume starts with. */
  readonly seed: string | null;
  readonly kill: AbortSignal;
}

/** Waits until the workload may use the volume. */
export type AcquireVolume = (order: VolumeOrder) => Promise<Outcome<VolumeLease, string>>;
