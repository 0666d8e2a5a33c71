import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AFTER_RESPONSE_MS } from '../../../../node/worker/handlers/after-response.ts';
import { ProcessRest } from '../../../../node/worker/handlers/process-rest.ts';
import type { ResidentProcess } from '../../../../node/worker/process/process-port.ts';
import type { Workload } from '../../../../node/worker/workload.ts';
import { anInstance } from '../../../support/builders/workloads.ts';
import { FakeClock } from '../../../support/fake-clock.ts';

const SERVER = anInstance({
  deployment: { handler: { runtime: 'http', file: 'a.js', name: 'serve' }, dependencies: null },
});

function setUp(workload: Workload, served = 1) {
  const clock = new FakeClock();
  const events: string[] = [];
  const resident = {
    freeze: () => events.push('frozen'),
    observed: { noteWork: () => events.push('observed') },
    priority: {
      readCpuMs: async () => 0,
      begin(work: string) {
        events.push(work);
        return () => events.push('ended');
      },
    },
  } as unknown as ResidentProcess;
  const rest = new ProcessRest(
    { workload, session: { served }, usedAtMs: clock.monotonicMs(), isUnused: true },
    { clock },
  );
  /** Returns the events since the previous call. */
  const begin = () => {
    rest.begin(resident);
    return events.splice(0);
  };
  return { clock, events, rest, begin };
}

test('only a worker with a CPU limit does reserved work', () => {
  const worker = { kind: 'worker', processType: 'mail' } as const;
  for (const [job, limit, work] of [
    [worker, { cpuLimit: 1 }, 'reserved'],
    [worker, {}, 'best-effort'],
    [{ kind: 'instance' }, { cpuLimit: 1 }, 'best-effort'],
  ] as const)
    assert.deepEqual(setUp({ ...anInstance({ alwaysOn: true, ...limit }), job }).begin(), [work]);
});

test('a process without calls is observed only if it is always on', () => {
  assert.deepEqual(setUp(anInstance({ alwaysOn: true }), 0).begin(), ['best-effort', 'observed']);
  assert.deepEqual(setUp(anInstance(), 0).begin(), ['frozen']);
});

test('each time that a process is kept awake, its work begins once and ends before the freeze', () => {
  const { rest, begin } = setUp(anInstance());
  for (const reason of ['volume', 'function'] as const) {
    rest.awakeFor.add(reason);
    assert.deepEqual([begin(), begin()], [['best-effort'], []]);
    rest.awakeFor.clear();
    assert.deepEqual(begin(), ['ended', 'frozen']);
  }
});

test('a server is frozen once after its response, and not while it is in use again', () => {
  const { rest, begin, clock, events } = setUp(SERVER);
  begin();
  rest.end();
  assert.deepEqual([clock.pending(), begin(), begin()], [[], [], []]);
  clock.advance(AFTER_RESPONSE_MS);
  assert.deepEqual(events, ['frozen']);
});
