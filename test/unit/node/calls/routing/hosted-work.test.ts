import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HostedWork } from '../../../../../node/calls/routing/hosted-work.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

function setUp() {
  const clock = new FakeClock();
  const work = new HostedWork({ cpus: 2, clock, concurrencyOf: (taskId) => (taskId === 'server' ? 4 : 1) });
  const begin = (taskId: string, calls: number) => {
    for (let count = 0; count < calls; count++) work.begin(taskId);
  };
  return { clock, work, begin };
}

test("a node's work weighs each call by its function's CPU share, which is 1 until it is measured", () => {
  const { work, begin } = setUp();
  begin('waits', 4);
  begin('new', 1);
  assert.equal(work.current, 5);
  work.tick([{ taskId: 'waits', cpuShare: 0.25 }], []);
  work.tick([{ taskId: 'waits', cpuShare: null }], []);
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
    work.tick([], []);
    return `${work.mean} ${work.current}`;
  });
  assert.deepEqual(seen, ['0.5 2', '2 0', '0 0']);
});

test('only loaded processes count as warm, and a function is forgotten with its last process', () => {
  const { work, begin } = setUp();
  const processes = [
    { taskId: 'server', state: 'idle', calls: 0 },
    { taskId: 'server', state: 'active', calls: 1 },
    { taskId: 'server', state: 'active', calls: 0 },
    { taskId: 'server', state: 'draining', calls: 1 },
  ] as const;
  work.tick([{ taskId: 'server', cpuShare: 0.5 }], processes);
  begin('server', 2);
  assert.deepEqual([work.warmSlots('server'), work.end('server').idleSlots], [8, 7]);
  work.end('server');
  work.tick([], []);
  assert.equal(work.warmSlots('server'), 0);
  begin('server', 1);
  assert.deepEqual(work.end('server'), { work: 0, cpus: 2, cpuShare: 1, idleSlots: 4 });
});
