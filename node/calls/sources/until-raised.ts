import type { Clock } from '../../base/lib/ports.ts';
import type { Signal } from '../../base/lib/signal.ts';

/** Resolves when `changed` is raised, after `limitMs`, or when `signal` aborts. */
export async function untilRaised(
  changed: Signal,
  clock: Clock,
  limitMs: number,
  signal?: AbortSignal,
): Promise<void> {
  if (signal?.aborted) return;
  const { promise, resolve } = Promise.withResolvers<void>();
  const done = (): void => resolve();
  const cancels = [changed.on(done), clock.after(limitMs, done)];
  signal?.addEventListener('abort', done);
  await promise;
  signal?.removeEventListener('abort', done);
  for (const cancel of cancels) cancel();
}
