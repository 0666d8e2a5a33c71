import assert from 'node:assert/strict';
import { test } from 'node:test';
import { planOf } from './read.ts';

const trigger = { rabbitmq: { url: 'amqp://mq.test', queue: 'jobs' } };
const SHOP = {
  environment: { A: 'top', B: 'top', C: 'top' },
  min_instances: 2,
  functions: {
    api: {
      url: 'public',
      environment: { B: 'api' },
      schedules: { tick: { cron: '@daily' } },
      triggers: { jobs: trigger },
    },
  },
};
const planIn = (stage: string | undefined, stages: object = {}) =>
  planOf(JSON.stringify({ ...SHOP, stages }), { file: 'fsched.json', stage });

test("a stage's settings win over the project's, its function's over both, and null removes one", () => {
  const staging = {
    min_instances: 0,
    environment: { B: 'stage', C: null },
    functions: { api: { url: null, environment: { A: 'own' } } },
  };
  const stages = { staging, production: { cpus: 2 } };
  assert.deepEqual(planIn('staging', stages).functions[0]?.config, {
    min_instances: 0,
    environment: { A: 'own', B: 'stage' },
  });
  const usual = { min_instances: 2, url: 'public', environment: { A: 'top', B: 'api', C: 'top' } };
  assert.deepEqual(planIn('constructor', stages).functions[0]?.config, usual);
  assert.deepEqual(planIn(undefined, stages).functions[0]?.config, { ...usual, cpus: 2 });
});

test('a preview has only the schedules and triggers that it asks for', () => {
  assert.equal(planIn('staging').schedules.length, 1);
  assert.equal(planIn('staging').sources?.length, 1);
  assert.deepEqual(planIn('preview/a/b').schedules, []);
  assert.equal(planIn('preview/a/b').sources, undefined);
  const preview = { functions: { api: { schedules: { seed: { cron: '@hourly', command: ['seed'] } } } } };
  assert.deepEqual(planIn('preview/a', { preview }).schedules, [
    {
      name: 'seed',
      functionName: 'api',
      cron: '@hourly',
      timezone: 'UTC',
      paused: false,
      event: undefined,
      command: ['seed'],
    },
  ]);
});

test('a mistake in any stage is refused with its place', () => {
  for (const [stages, message] of [
    [{ qa: { min_instance: 1 } }, /stages\.qa\.functions\.api has the unknown key "min_instance"/],
    [{ qa: { functions: { apj: {} } } }, /stages\.qa\.functions\.apj is not in "functions"/],
    [{ qa: { schedules: {} } }, /stages\.qa\.schedules belongs to a function/],
    [{ qa: [] }, /stages\.qa must be an object/],
    [{ qa: { environment: 'A=1' } }, /environment must be an object/],
    [{ 'preview/x': {} }, /previews share "preview"/],
    [{ QA: {} }, /lower-case/],
  ] as const)
    assert.throws(() => planIn('staging', stages), message);
});
