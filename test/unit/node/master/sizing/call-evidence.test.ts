/**
 * The pure parts of a cache guarantee: its correction, its load estimate, its plan and its collection of call times.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BATCH_MS, CallEvidence } from '../../../../../node/master/budgets/call-evidence.ts';
import type { CallSample } from '../../../../../protocols/schema/budget.ts';
import {
  type CallTimes,
  MAX_CALL_SERIES,
  MAX_CALL_TIMES,
} from '../../../../../protocols/schema/call-times.ts';
import type { Observation } from '../../../../../protocols/schema/observation.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { profileOf } from '../../../../support/builders/entities.ts';
import { footprintOf, observationOf } from '../../../../support/builders/observation.ts';
import { statusOf } from '../../../../support/builders/scheduling.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { notice } from '../runs/scheduling-fixture.ts';

const samples = (count: number, cpuMs: number, cache: Partial<CallSample['cache']>, inputSize = 4) =>
  Array.from(
    { length: count },
    (): CallSample => ({
      inputSize,
      cpuMs,
      wasAlone: true,
      cache: { class: 'guaranteed', ways: 4, mask: null, enforcement: 'enforced', ...cache },
    }),
  );

function collecting(observations: Observation[] = []) {
  const clock = new FakeClock();
  const batches: CallTimes[][] = [];
  const evidence = new CallEvidence({
    clock,
    stateStore: {
      observations: { of: () => observations },
      profiles: (taskId: string) => (taskId === 'new' ? [] : [profileOf({ taskId, inputSize: 4 })]),
    },
    statusCache: { get: (node: string) => (node === 'a' ? statusOf(notice('a', 16, 4)) : undefined) },
    async propose(command) {
      assert.ok(command.type === 'call-times');
      batches.push([...command.series]);
      return succeed({ ok: true });
    },
  });
  const add = (calls: CallSample[], { node = 'a', taskId = 'f', domain = 0 } = {}) =>
    evidence.add(node, { taskId, domain, samples: calls, cpus: 0, cpuShare: null, memoryBytes: null });
  const commit = (afterMs = BATCH_MS) => {
    clock.advance(afterMs);
    evidence.commit();
    return batches.pop();
  };
  return { add, commit };
}

test('the latest call times are committed for the four most frequent input sizes with at least three calls', () => {
  const { add, commit } = collecting();
  add([...samples(2, 500, {}), ...samples(5, 0, {})]);
  for (const other of [{ node: 'b' }, { taskId: 'new' }, { domain: 7 }]) add(samples(5, 1, {}), other);
  assert.equal(commit(), undefined);
  add(samples(1, 250, { ways: 0 }));
  assert.equal(commit(BATCH_MS - 1), undefined);
  assert.deepEqual(
    commit(1)?.[0]?.times.map(({ seconds, ways, enforcement }) => `${seconds} ${ways} ${enforcement}`),
    ['0.5 4 enforced', '0.5 4 enforced', '0.25 16 unenforced'],
  );
  for (const size of [3, 4, 5, 6, 7]) add(samples(size === 7 ? 2 * MAX_CALL_TIMES : size, 1, {}, size));
  assert.deepEqual(
    commit()?.map(({ inputSize, times }) => [inputSize, times.length]),
    [
      [7, MAX_CALL_TIMES],
      [6, 6],
      [5, 5],
      [4, 4],
    ],
  );
  assert.equal(commit(), undefined);
});

test('the collector of call times limits the input sizes per function and the series of times per commit', () => {
  const { add, commit } = collecting();
  const fill = () => add(Array.from({ length: 32 }, (_, at) => samples(1, 1, {}, at + 1)).flat());
  fill();
  add(samples(3, 1, {}, 33));
  assert.equal(commit(), undefined);
  add(samples(3, 1, {}, 33));
  assert.equal(commit()?.length, 1);
  fill();
  add(samples(2, 1, {}, 1));
  assert.equal(commit()?.length, 1);
  for (let at = 0; at < MAX_CALL_SERIES; at++) add(samples(3, 1, {}), { taskId: `f${at}` });
  assert.deepEqual([commit()?.length, commit()?.length], [MAX_CALL_SERIES - 3, 3]);
});

test('a call time is evidence for a number of ways only if the call had those ways enforced and to itself', () => {
  const { add, commit } = collecting();
  const [alone] = samples(1, 10, {}) as [CallSample];
  const { wasAlone: _, ...fromOldNode } = alone;
  add([alone, { ...alone, wasAlone: false }, fromOldNode, ...samples(1, 10, { enforcement: 'emulated' })]);
  assert.deepEqual(
    commit()?.[0]?.times.map(({ ways, enforcement }) => `${ways} ${enforcement}`),
    ['4 enforced', '16 unenforced', '16 unenforced', '16 unenforced'],
  );
});

test('without a benchmark, only enforced times of a readable program are committed, also over several periods', () => {
  for (const isPartial of [false, true]) {
    const { add, commit } = collecting([
      observationOf({ footprint: footprintOf(1, isPartial ? { isPartial } : {}) }),
    ]);
    add([...samples(2, 1, {}), ...samples(5, 1, { enforcement: 'unenforced' })], { taskId: 'new' });
    assert.equal(commit(), undefined);
    add(samples(1, 1, {}), { taskId: 'new' });
    assert.equal(commit()?.[0]?.times.length, isPartial ? undefined : 3);
  }
});
