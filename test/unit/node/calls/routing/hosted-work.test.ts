import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HostedWork } from '../../../../../node/calls/routing/hosted-work.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

function setUp() {
  const clock = new FakeClock();
  const loaded = new Map<string, number>();
  const work = new HostedWork({
    waysOf: (taskId) => (taskId === 'protected' ? { need: 4, used: 6, all: 14 } : undefined),
    cpus: 2,
    clock,
    countLoaded: (taskId) => loaded.get(taskId) ?? 0,
    concurrencyOf: (taskId) => (taskId === 'server' ? 4 : 1),
  });
  const begin = (taskId: string, calls: number) => {
    for (let count = 0; count < calls; count++) work.begin(taskId);
  };
  return { clock, work, begin, loaded };
}

test("a node's work weighs each call by its function's CPU share, which is 1 until it is measured", () => {
  const { work, begin } = setUp();
  begin('waits', 4);
  begin('new', 1);
  assert.equal(work.current, 5);
  work.tick([{ taskId: 'waits', cpuShare: 0.25 }]);
  work.tick([{ taskId: 'waits', cpuShare: null }]);
  assert.deepEqual(work.end('waits'), { work: 1.75, cpus: 2, cpuShare: 0.25, idleSlots: 0 });
});

test('calls that share a process count as that process', () => {
  const { work, begin } = setUp();
  const seen = [1, 3, 6].map((calls) => {
    begin('server', calls);
    return work.current;
  });
  assert.deepEqual(seen, [1, 1, 2.5]);
});

test('the mean work is weighted by time, and the calls of gateways count for one period', () => {
  const { clock, work, begin } = setUp();
  clock.advance(100);
  begin('f', 1);
  clock.advance(250);
  work.end('f');
  clock.advance(150);
  work.addLent('f', 1000);
  const seen = [0, 500, 500].map((ms) => {
    clock.advance(ms);
    work.tick([]);
    return `${work.mean} ${work.current}`;
  });
  assert.deepEqual(seen, ['0.5 2', '2 0', '0 0']);
});

test('loaded processes are counted once per period, and a function is forgotten soon after its last process', () => {
  const { work, begin, loaded } = setUp();
  const rest = (): void => {
    for (let period = 0; period < 20; period++) work.tick([]);
  };
  loaded.set('server', 2);
  work.tick([{ taskId: 'server', cpuShare: 0.5 }]);
  begin('server', 2);
  assert.deepEqual([work.warmSlots('server'), work.end('server').idleSlots], [8, 7]);
  work.end('server');
  rest();
  assert.equal(work.loadFor('server').cpuShare, 0.5);
  loaded.clear();
  assert.equal(work.warmSlots('server'), 8);
  rest();
  assert.equal(work.warmSlots('server'), 0);
  begin('server', 1);
  assert.deepEqual(work.end('server'), { work: 0, cpus: 2, cpuShare: 1, idleSlots: 4 });
});

test("a protected call's result carries the use of the ways", () => {
  assert.deepEqual(setUp().work.loadFor('protected').ways, { need: 4, used: 6, all: 14 });
});
