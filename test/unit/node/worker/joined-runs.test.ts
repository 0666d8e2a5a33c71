import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HandlerProcess } from '../../../../node/worker/handlers/handler-process.ts';
import { JoinedRuns } from '../../../../node/worker/handlers/joined-runs.ts';
import { DEFAULT_SCALING } from '../../../../protocols/schema/function.ts';
import { parseMount } from '../../../../protocols/schema/volume.ts';
import { unexpected } from '../../../support/builders/calls.ts';
import { anInstance } from '../../../support/builders/workloads.ts';
import { FakeClock } from '../../../support/fake-clock.ts';

function setUp(concurrency = 1) {
  const clock = new FakeClock();
  const processes: HandlerProcess[] = [];
  const run = anInstance({
    volumes: [parseMount('data:/data')],
    scaling: { ...DEFAULT_SCALING, concurrency },
  });
  const start = (workload = run) => {
    const process = new HandlerProcess(
      { id: 'p', workload, placement: { cpus: [], enter: null } },
      {
        admit: () => new Promise(() => {}),
        gate: { enter: unexpected, leave() {} },
        executor: {},
        onReady: unexpected,
        clock,
      },
    );
    processes.push(process);
    return process;
  };
  const runs = new JoinedRuns({ processesOf: () => processes, start, clock });
  const kill = new AbortController();
  const soon = <T>(work: Promise<T>) => Promise.race([work, clock.pass(100)]);
  return { run, start, kill, soon, enter: () => runs.join(run, [], kill.signal) };
}

test('runs share one process up to its concurrency', async () => {
  const { enter, soon } = setUp(2);
  const { process, leave, isNew } = (await soon(enter())) ?? assert.fail();
  assert.deepEqual([isNew, (await soon(enter()))?.isNew], [true, false]);
  const third = enter();
  assert.deepEqual([await soon(third), process.uses.call], [undefined, 2]);
  leave();
  process.release('call');
  assert.equal((await soon(third))?.process, process);
});

test('a run waits for a call, keeps later calls out meanwhile, and returns the pipes', async (t) => {
  const { enter, soon, start } = setUp(2);
  const process = start();
  const recall = t.mock.method(process, 'recall');
  process.acquire('call');
  process.acquire('call');
  const slot = enter();
  assert.deepEqual([await soon(slot), process.uses.call, recall.mock.callCount() > 0], [undefined, 4, true]);
  process.release('call');
  const { leave } = (await soon(slot)) ?? assert.fail();
  assert.deepEqual([process.pipeUser, process.volumeUser?.hasRun], [null, true]);
  leave();
  assert.deepEqual([process.pipeUser, process.volumeUser?.hasRun], [undefined, false]);
});

test('a run takes the least busy process that suits it', async () => {
  const { enter, soon, start, run } = setUp(2);
  start().kill();
  start().acquire('run');
  start({ ...run, process: { ...run.process, command: 'other' } });
  start().acquire('call');
  const idle = start();
  assert.equal((await soon(enter()))?.process, idle);
});

test('a run stays out of a process whose volume is wanted, and holds nothing once it is killed', async () => {
  const { enter, soon, start, kill } = setUp();
  const process = start();
  process.volumeUser?.noteWanted();
  const slot = enter();
  assert.equal(await soon(slot), undefined);
  kill.abort();
  assert.deepEqual([await slot, process.uses.call], [null, 0]);
});
