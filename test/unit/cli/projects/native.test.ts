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

test('a function has its directory, an image archive or an image of a registry, and its events call its alias', () => {
  const functions = {
    a: { alias: 'live', routes: [{ path: '/' }] },
    b: { path: './b/' },
    c: { image: './c.tar' },
    d: { image: 'host.example/d' },
  };
  const plan = planOfJson({ name: 'My Shop', cors: { allow_origins: ['*'] }, functions });
  assert.deepEqual(
    plan.functions.map(({ code }) => (code.type === 'path' ? code.path : code.type)),
    ['.', 'b', 'c.tar', 'registry'],
  );
  assert.deepEqual(
    [plan.name, plan.http?.routes[0]?.functionName, plan.http?.cors],
    ['my-shop', 'a@live', { allowOrigins: ['*'] }],
  );
});

test('a project is refused if it contradicts itself, or gets a flag that it does not use', () => {
  const tick = { schedules: { tick: { cron: '@daily' } } };
  const route = { routes: [{ path: '/a' }] };
  for (const [config, message] of [
    [{ image: 'host.example/a', functions: { a: { path: 'a' } } }, /both/],
    [{ functions: { a: tick, b: tick } }, /two schedules/],
    [{ functions: { a: route, b: route } }, /\/a/],
    [{ functions: { a: { time_limit_seconds: 'long' } } }, /functions\.a/],
    [{ name: '***', functions: { a: {} } }, /--name/],
  ] as const)
    assert.throws(() => planOfJson(config), refusal(message));
  for (const options of [{ region: 'a' }, { answers: { Unused: 'a' } }])
    assert.throws(
      () => planOf('{"functions": {"a": {}}}', { file: 'fsched.json', ...options }),
      refusal(/--region|Unused/),
    );
});
