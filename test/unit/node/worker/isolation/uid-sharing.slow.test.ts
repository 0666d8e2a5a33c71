import assert from 'node:assert/strict';
import { readdirSync, readlinkSync, symlinkSync } from 'node:fs';
import { test } from 'node:test';
import { stepFor, UidSharing } from '../../../../../node/worker/isolation/uid-sharing.ts';
import { scratch } from '../../../../support/builders/directories.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const UNLIMITED = Number.POSITIVE_INFINITY;

test('a daemon gives up half of its lead in uids, in bounded steps, and always gives a first one', () => {
  const steps = [stepFor(1, 0), stepFor(4, 0), stepFor(3, 2), stepFor(4, 2), stepFor(2, 9), stepFor(384, 0)];
  assert.deepEqual(steps, [1, 2, 0, 1, 0, 8]);
});

test('a request for uids limits the daemons of the same range, is answered once, and expires', () => {
  using directory = scratch();
  const clock = new FakeClock(1e12);
  const open = (first: number) =>
    new UidSharing({ range: { first, last: first + 9 }, directory: directory.path }, clock);
  const poor = open(1000);
  const rich = open(1000);
  const elsewhere = open(1010);
  poor.request(2);
  assert.deepEqual([rich.allowance(8), poor.allowance(2), elsewhere.allowance(8)], [5, UNLIMITED, UNLIMITED]);
  clock.advance(1000);
  assert.equal(rich.allowance(5), 5);
  clock.advance(2000);
  assert.equal(rich.allowance(5), UNLIMITED);
  clock.advance(3000);
  rich.allowance(5);
  assert.deepEqual(readdirSync(directory.path), [], 'the request of a daemon that has gone quiet is removed');
  rich.request(10);
  assert.deepEqual(readdirSync(directory.path), [], 'a daemon that holds the whole range asks nobody');
});

const RANGE = { first: 1000, last: 1127 };

test('a request for uids is renewed once a second, read four times a second, and withdrawn on close', () => {
  using directory = scratch();
  const clock = FakeClock.at(0);
  const open = () => new UidSharing({ range: RANGE, directory: directory.path }, clock);
  const poor = open();
  const rich = open();
  const posted = () => readdirSync(directory.path).map((name) => readlinkSync(directory.at(name)));
  clock.advance(5000);
  rich.allowance(20);
  poor.request(0);
  clock.advance(249);
  assert.equal(rich.allowance(20), UNLIMITED);
  clock.advance(1);
  assert.equal(rich.allowance(20), 12);
  poor.request(8);
  assert.deepEqual(posted(), ['1000-1127:0:7500']);
  clock.advance(750);
  poor.request(127);
  assert.deepEqual(posted(), ['1000-1127:127:8500']);
  poor.close();
  assert.deepEqual(posted(), []);
});

for (const [title, target, held, allowed] of [
  ['from a range that shares the first uid counts', '900-1000:0:10001', 4, 2],
  ['from a range that shares the last uid counts', '1127-1200:0:15000', 2, 1],
  ['from a higher range is ignored', '1128-1200:0:12000', 4, UNLIMITED],
  ['that has just expired is ignored', '1000-1127:0:10000', 4, UNLIMITED],
  ['that expired recently is left to its daemon', '1000-1127:0:7500', 4, UNLIMITED],
  ['from before the clock was set back is ignored', '1000-1127:0:15001', 4, UNLIMITED],
  ['is ignored by a daemon with a tiny share', '1000-1127:0:12000', 1, UNLIMITED],
  ['from a daemon with more uids lets this one catch up', '1000-1127:9:12000', 4, 10],
] as const)
  test(`a request for uids ${title}`, () => {
    using directory = scratch({ 'request-file': '' });
    symlinkSync(target, directory.at('request-1'));
    symlinkSync('a claim', directory.at('1000'));
    const sharing = new UidSharing({ range: RANGE, directory: directory.path }, FakeClock.at(10_000));
    assert.deepEqual([sharing.allowance(held), readdirSync(directory.path).length], [allowed, 3]);
  });

test('uids are not limited if the directory of requests is missing', () => {
  using directory = scratch();
  const sharing = new UidSharing({ range: RANGE, directory: directory.at('gone') }, new FakeClock());
  sharing.request(0);
  assert.equal(sharing.allowance(100), UNLIMITED);
});
