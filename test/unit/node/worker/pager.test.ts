import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PAGE_IN_CHECKS } from '../../../../node/worker/exec/resident/pager.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { MIB, pagerOf } from './fake-paging.ts';

test('swap is open only during a page-out, and the limit is watched from the first', async () => {
  const { pager, seen, requests, finish, use } = pagerOf(new FakeClock());
  pager.rest();
  assert.equal(pager.residentBytes, null);
  const paged = pager.pageOut();
  assert.equal(pager.state, 'leaving');
  assert.equal(seen.isSwapOpen, true);
  assert.equal(await pager.pageOut(), true);
  assert.equal(requests.length, 1, 'a second request joins the first');
  await finish();
  assert.equal(await paged, true);
  assert.equal(pager.state, 'paged');
  assert.equal(seen.isSwapOpen, false);
  assert.equal(pager.residentBytes, MIB);
  assert.equal(pager.swappedBytes, 100 * MIB);
  use(0);
  assert.equal(pager.residentBytes, 11 * MIB, 'a woken process occupies only what it has used');
  void pager.pageOut();
  assert.equal(seen.watches, 1);
});

test('a wake prefetches what the wake before it has used', async () => {
  const { pager, seen, finish, use } = pagerOf(new FakeClock());
  for (let round = 0; round < 3; round++) {
    void pager.pageOut();
    await finish();
    use(0);
  }
  use(0);
  assert.deepEqual(seen.prefetched, ['list 2', 'list 3']);
  assert.equal(pager.wakes, 3, 'a thaw of a resident process is no wake');
});

test('a thaw cancels the page-out, whose late end changes nothing', async () => {
  const { pager, seen, requests } = pagerOf(new FakeClock());
  const first = pager.pageOut();
  pager.wake();
  assert.equal(requests[0]?.cancel.aborted, true);
  assert.equal(seen.isSwapOpen, false);
  assert.equal(pager.wakes, 0);
  void pager.pageOut();
  requests[0]?.end(null);
  assert.equal(await first, true);
  assert.equal(pager.state, 'leaving');
  assert.equal(seen.isSwapOpen, true);
  assert.equal(requests[1]?.lists, false);
  pager.end();
  assert.equal(requests[1]?.cancel.aborted, true);
});

test('a page-out fails if its helper does, or if most of the memory stays', async () => {
  for (const [mib, leftMib, expected] of [
    [100, 50, true],
    [100, 51, false],
    [1, 1, true],
  ] as const) {
    const { pager, finish } = pagerOf(new FakeClock(), mib);
    const paged = pager.pageOut();
    await finish(leftMib);
    assert.equal(await paged, expected, `${leftMib} of ${mib} MiB`);
    assert.equal(pager.state, expected ? 'paged' : 'resident');
  }
  const { pager, requests, seen } = pagerOf(new FakeClock(), 1);
  const paged = pager.pageOut();
  requests[0]?.end(null);
  assert.equal(await paged, false);
  assert.equal(seen.isSwapOpen, false);
});

test('a wake counts the waits until the next freeze, for at most five seconds', async () => {
  const clock = new FakeClock();
  const { pager, seen, finish, use } = pagerOf(clock);
  seen.stalledMs = 1000;
  for (const ms of [30, 20]) {
    void pager.pageOut();
    await finish();
    use(ms);
  }
  assert.deepEqual(pager.recentWakesMs, [30, 20]);
  assert.deepEqual(clock.pending(), []);
  void pager.pageOut();
  await finish();
  pager.wake();
  seen.stalledMs += 7;
  await clock.pass(5000);
  seen.stalledMs += 500;
  pager.rest();
  assert.deepEqual(pager.recentWakesMs, [20, 7]);
});

test('the pages that a failed page-out has left are no working set', async () => {
  const { pager, requests, finish } = pagerOf(new FakeClock());
  void pager.pageOut();
  await finish(99);
  void pager.pageOut();
  assert.equal(requests[1]?.lists, false);
});

test('a woken process counts with the memory that it has now, before it is frozen again', async () => {
  const { pager, finish, touch } = pagerOf(new FakeClock());
  void pager.pageOut();
  await finish();
  pager.wake();
  touch(60);
  assert.equal(pager.residentBytes, 61 * MIB);
});

async function woken() {
  const clock = new FakeClock();
  const all = pagerOf(clock);
  void all.pager.pageOut();
  await all.finish();
  all.pager.wake();
  /** Returns whether the process is waking after an interval with these waits and this much memory in the end. */
  const after = (stalledMs: number, usedMib: number): boolean => {
    all.seen.stalledMs += stalledMs;
    all.touch(usedMib);
    clock.advance(PAGE_IN_CHECKS.everyMs);
    return all.seen.isWaking;
  };
  return { ...all, after };
}

test('a process is waking while it waits for its pages or gets them back', async () => {
  const { seen, after } = await woken();
  assert.equal(seen.isWaking, true, 'from the thaw on');
  assert.equal(after(0, 2), true, 'pages from zram');
  assert.equal(after(20, 2), true, 'a slow disk');
  assert.equal(after(19, 3), false, 'a handler that hangs');
  assert.equal(after(0, 50), true, 'a later use of its memory');
  assert.equal(after(50, 99), false, 'nothing is left in swap');
  assert.equal(after(50, 99), false, 'its own reads of files');
});

test('waking ends at a freeze, with the process, and after a bounded time', async () => {
  for (const end of ['rest', 'end'] as const) {
    const { pager, after } = await woken();
    pager[end]();
    assert.equal(after(100, 50), false, end);
  }
  const { after } = await woken();
  const count = PAGE_IN_CHECKS.forMs / PAGE_IN_CHECKS.everyMs;
  const states = Array.from({ length: count + 1 }, () => after(100, 1));
  assert.equal(states.indexOf(false), count - 1);
  assert.equal(states.at(-1), false);
});

test('a slow wake is measured to its end', async () => {
  const { pager, after } = await woken();
  for (let count = 0; count < 200; count++) after(90, 1);
  for (let count = 0; count < 2; count++) after(0, 1);
  assert.deepEqual(pager.recentWakesMs, [18_000]);
});
