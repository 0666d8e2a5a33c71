import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { InvokeResult } from '../../../../../node/calls/entries/lambda/invoke-result.ts';
import { COALESCING, remoteRetries } from '../../../../../node/calls/gateway/child/remote-retries.ts';
import type { ChannelMessage } from '../../../../../node/calls/gateway/messages.ts';
import { A_RESPONSE } from '../../../../support/builders/calls.ts';
import { answeredChannel } from '../../../../support/builders/calls-gateway.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

/** Makes enough claims to count as busy. The daemon responds to each with `reply`. */
async function afterClaims(reply: () => Promise<InvokeResult | null>) {
  const clock = new FakeClock();
  const sent: ChannelMessage[] = [];
  const retries = remoteRetries(answeredChannel(reply, sent), clock);
  const claim = (key: string) => void retries.claim({ key, waiter: null }).catch(() => undefined);
  for (let count = 0; count < 2 * COALESCING.attempts; count++) claim(`${count}`);
  await clock.pass(COALESCING.delayMs);
  return { clock, sent, retries, claim };
}

test('a claim that is refused, or that gets an earlier response, does not delay later claims', async () => {
  for (const reply of [() => Promise.reject(new Error('conflict')), async () => A_RESPONSE]) {
    const { clock, claim } = await afterClaims(reply);
    claim('later');
    await settled();
    assert.deepEqual(clock.pending(), []);
  }
});

test('a busy gateway reports an end at once if a retry may be waiting for it', async () => {
  const { clock, sent, retries } = await afterClaims(async () => null);
  for (const [key, waitMs, end] of [
    ['0', 0, { type: 'not-started' }],
    ['1', 0, { type: 'abandoned', response: A_RESPONSE }],
    ['2', 20, { type: 'delivered', response: A_RESPONSE }],
  ] as const) {
    clock.advance(waitMs);
    retries.settle(key, end);
    assert.deepEqual(sent.splice(0), [{ type: 'settle', key, end }]);
  }
});
