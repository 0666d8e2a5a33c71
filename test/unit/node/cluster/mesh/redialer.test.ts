import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Redialer } from '../../../../../node/cluster/mesh/redialer.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

/** Creates a redialer whose jitter is fixed at `random`, and records the time of each dial. */
function redialing(random: number) {
  const clock = new FakeClock(1000);
  const start = clock.monotonicMs();
  const dials: number[] = [];
  const redialer = new Redialer({
    clock,
    random: { next: () => random, id: () => '' },
    dial: async () => {
      dials.push(clock.monotonicMs() - start);
      return false;
    },
  });
  /** Advances the clock in steps, letting each failed dial settle in between. */
  const advance = async (byMs: number, stepMs = 50) => {
    for (let at = 0; at < byMs; at += stepMs) {
      clock.advance(stepMs);
      await Promise.resolve();
      await Promise.resolve();
    }
  };
  return { clock, dials, redialer, advance };
}

test('the redialer dials immediately at first, then backs off but never gives up', async () => {
  const { dials, redialer, advance } = redialing(0.999);
  redialer.redialNow('a');
  await advance(3_600_000, 250);
  assert.equal(dials[0], 0);
  const gaps = dials.slice(1).map((at, index) => at - (dials[index] ?? 0));
  assert.ok(gaps.length > 200, `${gaps.length} tries in an hour`);
  assert.ok(gaps.slice(0, 6).every((gap, index) => index === 0 || gap > (gaps[index - 1] ?? 0)));
  assert.ok(gaps.slice(8).every((gap) => gap >= 14_500 && gap <= 15_500));
});

test("the redialer dials a peer immediately when the peer's address changes", async () => {
  const { dials, redialer, advance } = redialing(0.999);
  redialer.redialNow('a');
  await advance(60_000);
  const before = dials.length;
  redialer.redialNow('a');
  await advance(50);
  assert.equal(dials.length, before + 1);
});

test('a connected or removed peer is not dialled again', async () => {
  const { dials, redialer, advance, clock } = redialing(0.5);
  redialer.redialNow('a');
  redialer.redialNow('b');
  await advance(50);
  redialer.reached('a');
  redialer.forget('b');
  assert.equal(redialer.state('a'), null);
  assert.equal(redialer.state('b'), null);
  const before = dials.length;
  await advance(60_000);
  assert.equal(dials.length, before);
  assert.deepEqual(clock.pending(), []);
});

test('a connection that closes immediately after opening does not reset the redial back-off', async () => {
  const { redialer, advance } = redialing(0.999);
  for (let round = 0; round < 5; round += 1) {
    redialer.lost('a');
    redialer.reached('a');
  }
  redialer.lost('a');
  assert.equal(redialer.state('a')?.attempts, 5);
  redialer.reached('a');
  await advance(6000);
  redialer.lost('a');
  assert.equal(redialer.state('a')?.attempts, 0, 'one that lasted does');
});

test('stopping the redialer cancels all of its timers', () => {
  const { clock, redialer } = redialing(0.5);
  redialer.redialNow('a');
  redialer.lost('b');
  redialer.stop();
  assert.deepEqual(clock.pending(), []);
});
