/**
 * Divides requests into kinds by status and duration. Each kind is sampled by itself, so that a flood of one kind
 * hides no request of another. Pure.
 */
import type { RequestEntry, RequestSelection } from '../../../protocols/schema/request-log.ts';
import type { RequestKind } from '../routing/types.ts';

export const SLOW_MS = 1_000;
const DURATION_BOUNDS_MS = [100, SLOW_MS, 10_000, Number.MAX_SAFE_INTEGER];
/** The status class of all failed requests, whatever their status. */
const FAILED = 5;

export const KINDS: readonly RequestKind[] = [1, 2, 3, 4, FAILED].flatMap((statusClass) =>
  DURATION_BOUNDS_MS.map((belowMs) => ({ statusClass, belowMs })),
);

/** Returns an index of `KINDS`. Precondition: a request with a status from 500 has failed. */
export function kindOf(status: number, durationMs: number, failed: boolean): number {
  let step = 0;
  while (durationMs >= (DURATION_BOUNDS_MS[step] as number)) step += 1;
  return ((failed ? FAILED : Math.floor(status / 100)) - 1) * DURATION_BOUNDS_MS.length + step;
}

/** Failed and slow requests are logged at a higher rate, and stored apart from the others. */
export const isPreferred = ({ statusClass, belowMs }: RequestKind): boolean =>
  statusClass === FAILED || belowMs > SLOW_MS;

type Filter = Pick<RequestSelection, 'status' | 'minDurationMs'>;

/** Whether some request of the kind can pass the filter. */
export function mayPass(
  { status, minDurationMs = 0 }: Filter,
  { statusClass, belowMs }: RequestKind,
): boolean {
  if (belowMs <= minDurationMs) return false;
  if (status === undefined || statusClass === FAILED) return true;
  return status.split(',').some((wanted) => wanted.startsWith(String(statusClass)));
}

export function passes(
  { status, minDurationMs = 0 }: Filter,
  request: Pick<RequestEntry, 'status' | 'durationMs' | 'failed'>,
): boolean {
  const isWanted = (wanted: string): boolean =>
    wanted === 'failed' ? request.failed : String(request.status).startsWith(wanted.replace('xx', ''));
  return request.durationMs >= minDurationMs && (status?.split(',').some(isWanted) ?? true);
}
