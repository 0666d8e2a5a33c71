import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { InvokeResult } from '../../../../../node/calls/entries/lambda/invoke-result.ts';
import { COALESCING, remoteRetries } from '../../../../../node/calls/gateway/child/remote-retries.ts';
import type { ServiceMessage } from '../../../../../node/calls/gateway/messages.ts';
import { A_RESPONSE } from '../../../../support/builders/calls.ts';
import { answeredChannel } from '../../../../support/builders/calls-gateway.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

/** Makes enough claims to count as busy. The daemon responds to each with `reply`. */
async function afterClaims(reply: () => Promise<InvokeResult | null>) {
  const clock = new FakeClock();
  const sent: ServiceMessage[] = [];
  const retries = remoteRetries(answeredChannel(reply, sent), clock);
  const claim = (key: string) =>
    void retries.claim({ key, tenant: 'default', waiter: null }).catch(() => undefined);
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

test('a busy gateway reports an end at once only if the call has not started, or a retry waits for it', async () => {
  const { clock, sent, retries } = await afterClaims(async () => null);
  retries.noteRetry('1');
  for (const [key, end] of [
    ['0', { type: 'not-started' }],
    ['1', { type: 'abandoned', response: A_RESPONSE }],
  ] as const) {
    retries.settle(key, end);
    assert.deepEqual(sent.splice(0), [{ type: 'settle', key, end }]);
  }
  retries.settle('2', { type: 'delivered', response: A_RESPONSE });
  assert.deepEqual(sent, []);
  await clock.pass(COALESCING.delayMs);
  assert.deepEqual(sent, [{ type: 'settle', key: '2', end: { type: 'delivered', response: null } }]);
});

test('the daemon gets a response only after a notice of a retry, and a late notice is forgotten', async () => {
  const sent: ServiceMessage[] = [];
  const retries = remoteRetries(
    answeredChannel(() => null, sent),
    new FakeClock(),
  );
  const attempt = async (isRetried: boolean) => {
    // The notice can arrive together with the reply to the claim.
    const claimed = retries.claim({ key: 'k', tenant: 'default', waiter: null });
    if (isRetried) retries.noteRetry('k');
    await claimed;
    retries.settle('k', { type: 'abandoned', response: A_RESPONSE });
    const message = sent.pop();
    return message?.type === 'settle' && message.end.type === 'abandoned' && message.end.response;
  };
  assert.deepEqual([await attempt(true), await attempt(false)], [A_RESPONSE, null]);
  retries.noteRetry('k');
  assert.equal(await attempt(false), null);
});

test('claims share a message only while many attempts are in progress, and none starts unclaimed', async () => {
  const clock = new FakeClock();
  const asked: unknown[] = [];
  const sent: ServiceMessage[] = [];
  const channel = answeredChannel(({ query }) => {
    asked.push(query);
    return null;
  }, sent);
  const retries = remoteRetries(channel, clock);
  const { attempts, delayMs } = COALESCING;
  const started: string[] = [];
  const claim = (key: string) =>
    retries.claim({ key, tenant: 'default', waiter: null }).then(() => started.push(key));
  const deliver = (key: string) => retries.settle(key, { type: 'delivered', response: null });
  const counts = () => [asked.length, started.length, sent.length];
  for (let count = 1; count < attempts; count++) await claim(`${count}`);
  for (const round of [0, 1]) {
    void claim(`early ${round}`);
    await clock.pass(delayMs - 1);
    void claim(`late ${round}`);
    deliver(`${round + 1}`);
    const before = attempts - 1 + 2 * round;
    assert.deepEqual(counts(), [before, before, round]);
    await clock.pass(1);
    assert.deepEqual(counts(), [before + 2, before + 2, round + 1]);
  }
  started.forEach(deliver);
  void claim('alone');
  assert.deepEqual(asked.at(-1), { key: 'alone', tenant: 'default', waiter: null });
});
