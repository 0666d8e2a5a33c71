/** Describes what the site of a worker or of an always-on instance is doing. Pure. */
import { CRASH_LOOP_EXITS, WORKER_STEADY_MS } from '../../../protocols/schema/process-types.ts';
import { NO_MEMORY } from '../../worker/handlers/admission.ts';
import { NO_EXITS, type WorkerExits } from './restart-policy.ts';
import type { Running } from './site-queue.ts';

export interface WorkerState extends WorkerExits {
  /** How long its process has been running. Null while it has none. */
  readonly upMs: number | null;
  /** Why it has no process, unless it is waiting for a backoff or a grace period. It counts after `patienceMs`. */
  readonly obstacle: { readonly text: string; readonly patienceMs: number } | null;
}

const OBSTACLES = {
  settings: { text: 'its node has not received its settings and secrets', patienceMs: 10_000 },
  memory: { text: NO_MEMORY, patienceMs: 10_000 },
  // A large image takes minutes.
  launch: { text: 'its node is still fetching its code or preparing its sandbox', patienceMs: 120_000 },
} as const;

export const WITHOUT_SETTINGS: WorkerState = { ...NO_EXITS, upMs: null, obstacle: OBSTACLES.settings };

export function workerStateOf(running: Pick<Running, 'processes'> | null, nowMs: number): WorkerState {
  if (running === null) return WITHOUT_SETTINGS;
  const { all, restarts } = running.processes;
  const [process] = all;
  const down = { ...restarts.workerExits, upMs: null, obstacle: null };
  if (process === undefined)
    return restarts.delayMs(nowMs) > 0 ? down : { ...down, obstacle: OBSTACLES.memory };
  if (process.state === 'serving')
    return { ...down, upMs: Math.round(nowMs - (process.launchedAtMs ?? nowMs)) };
  return process.isStopping ? down : { ...down, obstacle: OBSTACLES.launch };
}

/** A process that has outlived the one before it by far has probably recovered. */
export const isInCrashLoop = ({ exits, ranMs, upMs }: WorkerState): boolean =>
  exits >= CRASH_LOOP_EXITS && (upMs ?? 0) < 2 * ranMs + WORKER_STEADY_MS;
