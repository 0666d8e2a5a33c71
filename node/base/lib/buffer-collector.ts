/**
 * Frees short-lived buffers with minor garbage collections. Buffers are outside the JavaScript heap, so a process that
 * mostly moves bytes fills no young generation. V8 would free them with major collections, several times a second, and
 * each of those pauses the event loop for milliseconds.
 */
import type { Clock } from './ports.ts';

export const COLLECTED_BYTES = 4 * 1024 ** 2;
/** Reading the heap's statistics takes some microseconds. */
export const CHECK_MS = 2;

export interface CollectorDependencies {
  /** The memory of all buffers. It falls a moment after a collection. */
  readonly externalBytes: () => number;
  readonly collectYoung: () => void;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

/** Returns a function to call often while the process is busy. */
export function bufferCollector({ externalBytes, collectYoung, clock }: CollectorDependencies): () => void {
  let dueAtMs = Number.NEGATIVE_INFINITY;
  let floorBytes = Number.POSITIVE_INFINITY;
  return () => {
    const nowMs = clock.monotonicMs();
    if (nowMs < dueAtMs) return;
    dueAtMs = nowMs + CHECK_MS;
    const bytes = externalBytes();
    floorBytes = Math.min(floorBytes, bytes);
    if (bytes - floorBytes < COLLECTED_BYTES) return;
    floorBytes = bytes;
    collectYoung();
  };
}
