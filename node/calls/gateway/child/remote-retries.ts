/**
 * A gateway's side of the retry guard. Each attempt is claimed before it starts, so that the daemon knows of it even if
 * this gateway crashes. The daemon gets a response only if a retry waits for it.
 */

import { pause } from '../../../base/lib/pause.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import type { Retries } from '../../entries/lambda/retry-guard.ts';
import type { DaemonChannel } from './daemon-channel.ts';

/**
 * With this many attempts in progress, messages wait for each other. Waking the daemon's thread costs it more than a
 * claim does.
 */
export const COALESCING = { attempts: 8, delayMs: 2 };

export function remoteRetries(
  channel: Pick<DaemonChannel, 'ask' | 'send'>,
  clock: Clock,
): Retries & { noteRetry(key: string): void } {
  const retried = new Set<string>();
  let attempts = 0;
  let gathering: Promise<void> | undefined;
  const nextBatch = (): Promise<void> =>
    (gathering ??= pause(clock, COALESCING.delayMs).then(() => {
      gathering = undefined;
    }));
  return {
    async claim(attempt) {
      if (++attempts >= COALESCING.attempts) await nextBatch();
      let isClaimed = false;
      try {
        const earlier = await channel.ask('claim', attempt);
        isClaimed = earlier === null;
        return earlier;
      } finally {
        if (!isClaimed) attempts -= 1;
      }
    },
    settle(key, end) {
      attempts -= 1;
      if (retried.delete(key) || end.type === 'not-started')
        return channel.send({ type: 'settle', key, end });
      const send = (): void => channel.send({ type: 'settle', key, end: { ...end, response: null } });
      if (attempts >= COALESCING.attempts) void nextBatch().then(send);
      else send();
    },
    noteRetry(key) {
      // A notice that has crossed its attempt's end would otherwise stay.
      if (attempts === 0) retried.clear();
      else retried.add(key);
    },
  };
}
