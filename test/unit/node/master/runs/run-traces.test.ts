import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Span } from '../../../../../node/base/tracing/tracing.ts';
import { RunTraces } from '../../../../../node/master/runs/run-traces.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { assignment, finish, spec, stateWithTask } from '../../cluster/state/fixtures.ts';

test('a run and its speculative attempt each get one span, whichever ends first', () => {
  const { stateStore, apply } = stateWithTask();
  const spans: Span[] = [];
  const place = `00-${'1'.repeat(32)}-${'2'.repeat(16)}-01`;
  const tracing = { within: () => place, ofRun: () => place, record: (span: Span) => void spans.push(span) };
  const traces = new RunTraces({ stateStore, tracing, clock: new FakeClock() });
  traces.start();
  const told = (...ends: readonly Parameters<typeof apply>[0][]) => {
    apply({ type: 'run-create', spec: spec('r', { race: true }), assignment: assignment() });
    const rivalOf = { runId: 'r', expectedMs: 1 };
    apply({ type: 'run-create', spec: spec('s', { rivalOf }), assignment: assignment() });
    for (const end of ends) apply(end);
    apply({ type: 'runs-forget', endedBeforeMs: 0, keep: 0 });
    return spans.splice(0).flatMap(({ attributes }) => attributes?.['fsched.run'] ?? []);
  };
  assert.deepEqual(told({ ...finish('r'), rival: 's' }), ['r', 's']);
  assert.deepEqual(told(finish('r')), ['r', 's']);
  assert.deepEqual(told({ ...finish('s'), state: 'failed' }, finish('r')), ['s', 'r']);
  traces.stop();
});
