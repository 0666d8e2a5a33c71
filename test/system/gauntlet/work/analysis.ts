/** Derives figures and violations from what was submitted and what the recorder saw. Pure. */
import type { Execution } from '../calls/analysis.ts';

/** A job or event that takes longer than this was delayed by the fault. */
export const PROMPT_MS = 3000;

/** A job that was queued, or an event that was accepted. */
export interface Item {
  readonly id: string;
  readonly sentAtMs: number;
}

export interface AcceptedEvent extends Item {
  readonly runId: string;
  /** How the API shows its end. `failed` means that it is listed as a failed event. */
  end: 'succeeded' | 'failed' | null;
}

/** A worker process, from its first heartbeat to its last. */
export interface Worker {
  readonly node: string;
  readonly version: string;
  readonly fromMs: number;
  readonly untilMs: number;
}

export const finishOf = ({ id }: Item, executions: readonly Execution[]): number | undefined =>
  executions.find((each) => each.id === id)?.atMs;

export function workersOf(executions: readonly Execution[]): Worker[] {
  const workers = new Map<string, Worker>();
  for (const { id, node, atMs } of executions) {
    const [kind, version = ''] = id.split(' ');
    if (kind === 'worker')
      workers.set(id, { node, version, fromMs: workers.get(id)?.fromMs ?? atMs, untilMs: atMs });
  }
  return [...workers.values()];
}

/** The time from the fault's start until the last delayed item finished. Infinite if an item never did. */
export function recoveryMs(items: readonly Item[], executions: readonly Execution[], fromMs: number): number {
  const ends = items.map((item) => {
    const atMs = finishOf(item, executions) ?? Number.POSITIVE_INFINITY;
    return atMs - item.sentAtMs > PROMPT_MS ? atMs - fromMs : 0;
  });
  return Math.max(0, ...ends);
}

export function lossesOf(
  jobs: readonly Item[],
  events: readonly AcceptedEvent[],
  executions: readonly Execution[],
): string[] {
  const isUnfinished = (item: Item): boolean => finishOf(item, executions) === undefined;
  return [
    ...jobs.filter(isUnfinished).map(({ id }) => `${id} never finished`),
    ...events
      .filter((event) => event.end === null || (event.end === 'succeeded' && isUnfinished(event)))
      .map(({ id, runId }) => `${id} (run ${runId}) has neither succeeded nor become a failed event`),
  ];
}
