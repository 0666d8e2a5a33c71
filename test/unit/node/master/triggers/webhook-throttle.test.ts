import assert from 'node:assert/strict';
import { test } from 'node:test';
import { WebhookThrottle } from '../../../../../node/master/triggers/webhook-throttle.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

test('a webhook is paused for the longest Retry-After that it received, and for at most a day', () => {
  for (const [requestsMs, pauseMs] of [
    [[9000, 1000], 9000],
    [[1e12], 86_400_000],
  ] as const) {
    const clock = new FakeClock();
    const throttle = new WebhookThrottle(clock);
    for (const retryAfterMs of requestsMs) throttle.record('a', { message: '', retryAfterMs });
    throttle.record('b', { message: '', status: 500 });
    assert.equal(throttle.isPaused('b'), false);
    clock.advance(pauseMs - 1);
    assert.equal(throttle.isPaused('a'), true);
    clock.advance(1);
    assert.equal(throttle.isPaused('a'), false);
  }
});
