import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nextStepOf } from '../../../../../node/api/service/next-step.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';

const { deployment = assert.fail(), ...PROGRAM } = handlerTask('f');
const TASK = { ...PROGRAM, deployment };
const NEED = {
  ways: 8,
  maxSlowdown: 1.1,
  targetUnreachable: false,
  source: 'observation',
  observed: { footprintBytes: 1, samples: 3, inputSize: 9 },
  benchmarkOutdated: false,
  obstacle: null,
  sensitivity: null,
  pressure: null,
} as const;
const FACTS = { task: TASK, hasTarget: true, inputSize: 9, profiles: [], quotas: [], isEnforced: false };
const step = (facts = {}, need = {}) => nextStepOf({ ...NEED, ...need }, { ...FACTS, ...facts }) ?? '';

test('the command of a benchmark has its input and its tenant', () => {
  assert.match(
    step({ task: { ...TASK, tenant: 'q' } }),
    /"fsched benchmark f --event JSON --tenant q" with its heaviest/,
  );
  assert.match(step({ task: PROGRAM }), /"fsched benchmark f 9", which repeats its side effects/);
});

test('a server is told to benchmark only where that measures its curve', () => {
  const task = {
    ...TASK,
    deployment: { ...deployment, handler: { ...deployment.handler, runtime: 'http' } },
  };
  assert.equal(step({ task }), '');
  assert.match(step({ task, isEnforced: true }), /POST body/);
});

test("a quota below a target's need comes before a benchmark", () => {
  const quotas = [
    { tenant: 'a', ways: 8 },
    { tenant: 'a.b', ways: 7 },
  ];
  assert.match(step({ quotas }), /"fsched tenants set a\.b --ways 8"/);
  assert.equal(step({ quotas, hasTarget: false }), '');
});

test('a need that rests on much smaller inputs says so', () => {
  const of = (...profiles: object[]) => step({ profiles }, { source: 'benchmark', observed: null });
  assert.match(of({ inputSize: 2 }), /much smaller inputs/);
  assert.deepEqual([of({ inputSize: 2 }, { inputSize: 3 }), of({ inputSize: 0, unsized: true })], ['', '']);
});
