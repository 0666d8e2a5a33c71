import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SimulatedCluster } from '../cluster.ts';

test('the instance that verifies a version serves its first call, and outlasts a failed deploy', async () => {
  using cluster = await SimulatedCluster.of(2);
  const { api } = await cluster.follower();
  const broken = 'exports.handler = () => 0; throw new Error("no such module");';
  assert.equal(
    (await api.deploy('f', 'let calls = 0; exports.handler = () => ++calls;')).verification,
    'loaded',
  );
  const [{ id }] = (await api.ok('GET', '/functions/f/stats')).instances;
  const first = await api.request('POST', '/functions/f/invoke', {});
  assert.equal(first.json, 1);
  await assert.rejects(api.deploy('f', broken), /422.*no such module/);
  assert.partialDeepStrictEqual((await api.ok('GET', '/functions/f/stats')).instances, [{ id }]);
  for (const { headers } of [first, await api.request('POST', '/functions/f/invoke', {})]) {
    assert.equal(headers['fsched-version'], '1');
    assert.doesNotMatch(String(headers['server-timing'] ?? assert.fail()), /cold-start/);
  }
});

test("a scheduled run has the schedule's time limit, or else the function's time limit", async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api, time } = cluster.first;
  await api.deploy('f', 'exports.handler = (event) => event;', { time_limit_seconds: 90 });
  const every = { function_name: 'f', cron: '* * * * *', parameters: { a: 1 } };
  await api.ok('POST', '/schedules', { ...every, name: 'inherited' });
  await api.ok('POST', '/schedules', { ...every, name: 'own', time_limit_seconds: 300 });
  await time.pass(65_000);
  for (const [name, seconds] of Object.entries({ inherited: 90, own: 300 })) {
    const run = await api.ok('GET', `/runs/${(await api.ok('GET', `/schedules/${name}`)).last_run.run_id}`);
    assert.partialDeepStrictEqual(run, { time_limit_seconds: seconds, result: { value: { a: 1 } } });
  }
});

test("a deploy names gunicorn's timeout, unless the instances are always on", async () => {
  using cluster = await SimulatedCluster.of(1);
  const namesOption = async (settings: object): Promise<boolean> => {
    const server = { serve: 'gunicorn --timeout 10 main.js', ...settings };
    const { warnings = [] } = await cluster.first.api.deploy('f', 'exports.handler = () => ({});', server);
    return warnings.some((text: string) => text.includes('"--timeout 10"'));
  };
  assert.equal(await namesOption({}), true);
  assert.equal(await namesOption({ always_on: true }), false);
});
