/**
 * A gateway's side of the retry guard. Each attempt is claimed before it starts, so that the daemon knows of it even if
 * this gateway crashes.
 */

import { pause } from '../../../base/lib/pause.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import type { Retries } from '../../entries/lambda/retry-guard.ts';
import type { DaemonChannel } from './daemon-channel.ts';

/** No retry can be waiting for a call that was shorter than this, unless its client has disconnected. */
const RETRY_AFTER_MS = 20;
/**
 * With this many attempts in progress, messages wait for each other. Waking the daemon's thread costs it more than a
 * claim does.
 */
export const COALESCING = { attempts: 8, delayMs: 2 };

export function remoteRetries(channel: Pick<DaemonChannel, 'ask' | 'send'>, clock: Clock): Retries {
  const claimedAtMs = new Map<string, number>();
  let claiming = 0;
  let gathering: Promise<void> | undefined;
  const isBusy = (): boolean => claiming + claimedAtMs.size >= COALESCING.attempts;
  const nextBatch = (): Promise<void> =>
    (gathering ??= pause(clock, COALESCING.delayMs).then(() => {
      gathering = undefined;
    }));
  return {
    async claim(attempt) {
      claiming += 1;
      if (isBusy()) await nextBatch();
      const earlier = await channel.ask('claim', attempt).finally(() => claiming--);
      if (earlier === null) claimedAtMs.set(attempt.key, clock.monotonicMs());
      return earlier;
    },
    settle(key, end) {
      const isShort = clock.monotonicMs() - (claimedAtMs.get(key) ?? 0) < RETRY_AFTER_MS;
      claimedAtMs.delete(key);
      if (end.type !== 'delivered' || !isShort) return channel.send({ type: 'settle', key, end });
      // Do not copy every response to the daemon.
      const send = (): void => channel.send({ type: 'settle', key, end: { ...end, response: null } });
      if (isBusy()) void nextBatch().then(send);
      else send();
    },
  };
}
