/**
 * Finds a slot for a durable run in the instance that has its function's volume. A process of its own would have to
 * stop that instance, so every scheduled event would restart a server.
 */
import { isServer } from '../../../protocols/schema/function.ts';
import { KeyedMutex } from '../../base/lib/mutex.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import { isInterchangeable, type Workload } from '../workload.ts';
import type { HandlerProcess, ProcessPlacement } from './handler-process.ts';

/** This is longer than a site takes to see a free slot, so that calls get a turn between two runs. */
const POLL_MS = 20;

export interface Slot {
  readonly process: HandlerProcess;
  readonly isNew: boolean;
  /** Call this before the slot's use of the process, which counts as a call, is released. */
  readonly leave: Cancel;
}

interface JoinedRunsDependencies {
  readonly processesOf: (taskId: string) => readonly HandlerProcess[];
  readonly start: (workload: Workload, placement: ProcessPlacement) => HandlerProcess;
  readonly clock: Clock;
}

export class JoinedRuns {
  readonly #deps: JoinedRunsDependencies;
  readonly #turns = new KeyedMutex<string>();

  constructor(dependencies: JoinedRunsDependencies) {
    this.#deps = dependencies;
  }

  /** Resolves with null if `kill` aborts first. */
  join(run: Workload, cpus: readonly number[], kill: AbortSignal): Promise<Slot | null> {
    const { processesOf, start, clock } = this.#deps;
    const workload: Workload = { ...run, job: { kind: 'instance' } };
    return this.#turns.take(run.taskId, async () => {
      while (!kill.aborted) {
        const [found] = processesOf(run.taskId)
          .filter((each) => each.takesWork && each.runs === 0 && isInterchangeable(each.workload, workload))
          .sort((a, b) => a.uses.call - b.uses.call);
        const process = found ?? start(workload, { cpus, enter: null, forCalls: true });
        const leave = await this.#takeSlot(process, kill);
        if (leave !== null) return { process, leave, isNew: found === undefined };
        await pause(clock, POLL_MS, kill);
      }
      return null;
    });
  }

  async #takeSlot(process: HandlerProcess, kill: AbortSignal): Promise<Cancel | null> {
    const { clock } = this.#deps;
    const { volumeUser: user, workload } = process;
    const { concurrency } = workload.process;
    if (user === undefined || user.joinedRuns >= concurrency) return null;
    if (process.owner !== null) await pause(clock, POLL_MS, kill);
    // A gateway keeps a handler's pipes for as long as calls overlap, so no call may begin meanwhile.
    const held = isServer(workload.process) ? 1 : concurrency;
    for (let count = 0; count < held; count++) process.acquire('call');
    let pipes: { readonly release: Cancel } | null = null;
    while (process.takesWork && !user.isWanted && !kill.aborted) {
      pipes = process.uses.call - held < concurrency ? process.claimPipes(null) : null;
      if (pipes !== null) break;
      process.recall();
      await pause(clock, POLL_MS, kill);
    }
    for (let count = pipes ? 1 : 0; count < held; count++) process.release('call');
    if (pipes === null) return null;
    user.joinedRuns++;
    return () => {
      user.joinedRuns--;
      pipes.release();
    };
  }
}
