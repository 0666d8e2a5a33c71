import assert from 'node:assert/strict';
import { test } from 'node:test';
import { planOf, refusal } from './read.ts';

const planOfJson = (config: object) => planOf(JSON.stringify(config), { file: 'fsched.json' });

test('functions inherit the top-level settings, and routes need a token by default', () => {
  const api = {
    path: './api',
    environment: { B: 'own' },
    routes: [{ path: '/a' }],
    schedules: { tick: { cron: '@daily' } },
  };
  const plan = planOfJson({ time_limit_seconds: 5, environment: { A: 'top', B: 'top' }, functions: { api } });
  assert.deepEqual(plan.functions[0]?.config, { time_limit_seconds: 5, environment: { A: 'top', B: 'own' } });
  assert.deepEqual(plan.http?.routes, [
    { method: 'ANY', path: '/a', functionName: 'api', payload: '2.0', access: 'token' },
  ]);
  assert.deepEqual(plan.schedules, [
    { name: 'tick', functionName: 'api', cron: '@daily', timezone: 'UTC', event: {}, paused: false },
  ]);
});

test('an unknown key is refused at every level of fsched.json', () => {
  for (const config of [
    { typo: 1, functions: { a: {} } },
    { functions: { a: { typo: 1 } } },
    { functions: { a: { routes: [{ path: '/', typo: 1 }] } } },
    { functions: { a: { schedules: { b: { cron: '@daily', typo: 1 } } } } },
  ])
    assert.throws(() => planOfJson(config), refusal(/unknown key "typo"/));
});
