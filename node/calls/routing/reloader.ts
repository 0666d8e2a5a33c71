/**
 * Remembers the versions that have worked on this node, and has the master load them again after a restart. They load in
 * turns, and only while the node has CPU time and memory to spare. The process itself has the normal priority: a
 * starved one would exceed its load time limit, and without privileges it could not be raised for its first call.
 */

import Type from 'typebox';
import { isValid } from '../../../protocols/schema/check.ts';
import { listOf, moment, TaskId } from '../../../protocols/schema/fields.ts';
import { DEFAULT_SCALING, lastIdleTimeoutMs } from '../../../protocols/schema/function.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { TenantLru } from '../../base/lib/tenant-shares.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { ManagedProcess } from '../../worker/isolation/priority/managed-process.ts';
import type { CallMaster } from '../host/placed-site.ts';
import { LoadTurns } from './load-turns.ts';

export const MAX_RELOADED = 1024;
export const SAVE_MS = 10_000;
const RETRY_MS = 1000;
/** A version that has not loaded after this many requests is given up. */
const MAX_TRIES = 5;
/** A time of use is renewed after this share of the version's idle timeout, so that the file is seldom written. */
const RENEWAL_SHARE = 0.1;

const Saved = listOf(Type.Object({ id: TaskId, atMs: moment() }), MAX_RELOADED);

export interface ReloaderDependencies {
  readonly file: { read(): Promise<string>; write(text: string): Promise<void> };
  readonly stateStore: Pick<StateStore, 'task' | 'taskNamed' | 'aliasesUsing'>;
  /** Whether the node has caught up with a master. */
  readonly isCurrent: () => boolean;
  readonly hasRoom: () => boolean;
  /** Once the node has stopped an instance for memory, a further reload would only displace a more recent one. */
  readonly hasBeenFull: () => boolean;
  readonly callMaster: CallMaster;
  readonly clock: Clock;
}

interface NodeUse {
  readonly cpus: number;
  /** The number of CPUs that calls want, queued calls included. */
  readonly callCpus: number;
  readonly processes: readonly Pick<ManagedProcess, 'work' | 'usedCpus' | 'isComputing' | 'isLoading'>[];
  readonly availableBytes: number;
  readonly totalBytes: number;
}

/**
 * Best-effort work does not count, because one tenant's backlog would then leave all functions cold. Neither do
 * processes that load, because one slow function would then hold up the others.
 */
export function hasRoomToReload({ cpus, callCpus, processes, availableBytes, totalBytes }: NodeUse): boolean {
  const reserved = processes.filter(
    (each) => each.work === 'reserved' && !each.isLoading && each.isComputing(),
  );
  // A measurement can be old, or from a time at which the process had to wait for a CPU.
  const busyCpus = reserved.reduce((sum, { usedCpus }) => sum + Math.max(1, usedCpus), callCpus);
  return busyCpus < cpus / 2 && availableBytes > totalBytes / 4;
}

const keptMsOf = ({ settings }: Task): number => lastIdleTimeoutMs(settings?.scaling ?? DEFAULT_SCALING);

export class Reloader {
  readonly #deps: ReloaderDependencies;
  readonly #usedAtMs = new TenantLru<string, number>(MAX_RELOADED);
  readonly #stop = new AbortController();
  #isDirty = false;
  #saving: Promise<void> | undefined;

  constructor(dependencies: ReloaderDependencies) {
    this.#deps = dependencies;
  }

  start(): void {
    void this.#restore();
  }

  noteUse(taskId: string, atMs = this.#deps.clock.nowMs()): void {
    const task = this.#deps.stateStore.task(taskId);
    const knownMs = this.#usedAtMs.get(taskId) ?? Number.NEGATIVE_INFINITY;
    if (task === undefined || atMs - knownMs < Math.max(SAVE_MS, RENEWAL_SHARE * keptMsOf(task))) return;
    this.#usedAtMs.set(tenantOf(task), taskId, Math.round(atMs));
    this.#isDirty = true;
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#saving;
  }

  /** A missing or damaged file costs only cold starts. */
  async #restore(): Promise<void> {
    const { file, stateStore, isCurrent, hasRoom, clock } = this.#deps;
    const parsed: unknown = await file
      .read()
      .then(JSON.parse)
      .catch(() => null);
    const saved = isValid(Saved, parsed) ? parsed.toSorted((a, b) => b.atMs - a.atMs) : [];
    if (!(await this.#until(isCurrent))) return;
    for (const { id, atMs } of saved.toReversed()) this.noteUse(id, atMs);
    this.#saving = this.#keepSaving();
    const turns = new LoadTurns({
      mayStart: () => isCurrent() && hasRoom(),
      stopped: this.#stop.signal,
      clock,
    });
    for (const task of saved.flatMap(({ id }) => stateStore.task(id) ?? []))
      turns.add(tenantOf(task), () => this.#load(task));
  }

  async #load(task: Task): Promise<void> {
    const { isCurrent, hasRoom, hasBeenFull, callMaster, clock } = this.#deps;
    for (let tries = 0; tries < MAX_TRIES; tries++) {
      if (!(await this.#until(() => isCurrent() && hasRoom()))) return;
      if (hasBeenFull() || !this.#wouldBeLoaded(task)) return;
      if ((await callMaster({ type: 'version-reload', taskId: task.id }))?.type === 'ok') return;
      await pause(clock, RETRY_MS, this.#stop.signal);
    }
  }

  /** Whether the version would still have an instance if the node had not restarted. */
  #wouldBeLoaded(task: Task): boolean {
    const { stateStore, clock } = this.#deps;
    const isNewest = stateStore.taskNamed(task.name, tenantOf(task))?.id === task.id;
    const isRecent = clock.nowMs() - (this.#usedAtMs.peek(task.id) ?? 0) < keptMsOf(task);
    return isRecent && (isNewest || (!task.settings?.volumes && stateStore.aliasesUsing(task).length > 0));
  }

  /** Resolves with false once the node stops. */
  async #until(holds: () => boolean): Promise<boolean> {
    const { signal } = this.#stop;
    while (!signal.aborted && !holds()) await pause(this.#deps.clock, RETRY_MS, signal);
    return !signal.aborted;
  }

  async #keepSaving(): Promise<void> {
    const { file, clock } = this.#deps;
    while (!this.#stop.signal.aborted) {
      await pause(clock, SAVE_MS, this.#stop.signal);
      if (!this.#isDirty) continue;
      this.#isDirty = false;
      const all = this.#usedAtMs.keys().map((id) => ({ id, atMs: this.#usedAtMs.peek(id) }));
      await file.write(JSON.stringify(all)).catch(() => {
        this.#isDirty = true;
      });
    }
  }
}
