import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SimulatedCluster } from '../cluster.ts';

const NEVER = { function_name: 'f', requires: ['absent=true'] };
const upTo = (last: number) => ({ range: { first: 1, last } });

test('items time out without a run, other tenants cannot access an array, and a deletion cancels it', async () => {
  using cluster = await SimulatedCluster.of(1, { queueLimit: '20' });
  const { api } = cluster.first;
  const task = await api.upload('f', '');
  const { array_id: late } = await api.ok('POST', '/arrays', { ...NEVER, ...upTo(50), start_by: 0.5 });
  assert.equal((await api.ok('GET', `/arrays/${late}?wait=50`)).counts.timed_out, 50);
  assert.equal((await api.request('POST', `/arrays/${late}/retry-failed`, {})).status, 409);

  const { array_id: id } = await api.ok('POST', '/arrays', { ...NEVER, ...upTo(3000) });
  const other = cluster.first.as({ actsFor: 'other' });
  for (const route of [
    'GET ',
    'GET /items',
    'GET /results',
    'POST /cancel',
    'POST /retry-failed',
    'DELETE ',
  ]) {
    const [method = '', path] = route.split(' ');
    assert.equal((await other.request(method, `/arrays/${id}${path}`)).status, 404, route);
  }
  assert.equal((await other.request('POST', `/arrays/${id}/items`, { offset: 0, items: [1] })).status, 404);
  assert.equal((await other.ok('GET', '/arrays')).total, 0);
  await cluster.time.pass(1000);
  const [{ run_id: item }] = (await api.ok('GET', `/arrays/${id}/items`)).items;
  assert.equal((await other.ok('POST', '/runs/cancel', { run_ids: [item] })).runs[0].code, 'NOT_FOUND');
  await api.ok('DELETE', `/tasks/${task}?force=true`);
  assert.equal((await api.ok('GET', `/arrays/${id}`)).counts.cancelled, 3000);
});

test('a new master finishes an array, and retries items with their parameters and secrets', async () => {
  using cluster = await SimulatedCluster.of(3, { queueLimit: '4' });
  const { api } = await cluster.follower();
  const handler = `exports.handler = ({ array_index: index }) => {
    if (index === 3 && process.env.BROKEN) throw new Error('not this one');
    return require('node:fs').readFileSync('/run/secrets/KEY') + index;
  };`;
  await api.deploy('f', handler, { environment: { BROKEN: '1' } });
  const { run_id: gate } = await api.ok('POST', '/submit', NEVER);
  const request = { function_name: 'f', secrets: { KEY: btoa('open') }, after: gate, after_any_end: true };
  const array = `/arrays/${(await api.ok('POST', '/arrays', { ...request, ...upTo(6) })).array_id}`;
  (await cluster.master()).crash();
  await cluster.master();
  await api.ok('POST', '/runs/cancel', { run_ids: [gate] });
  assert.partialDeepStrictEqual((await api.ok('GET', `${array}?wait=50`)).counts, {
    succeeded: 5,
    failed: 1,
  });
  await api.deploy('f', handler, { keep_settings: false });
  assert.equal((await api.ok('POST', `${array}/retry-failed`, { latest: true })).retried, 1);
  await api.ok('GET', `${array}?wait=50`);
  const { results } = await api.ok('GET', `${array}/results`);
  assert.partialDeepStrictEqual(
    results,
    [1, 2, 3, 4, 5, 6].map((index) => ({ value: `open${index}` })),
  );
  await cluster.untilStatesAreEqual();
});

test('a run waits for a spread array across a failover, and another tenant cannot depend on that run', async () => {
  using cluster = await SimulatedCluster.of(3);
  const node = await cluster.follower();
  const { api } = node;
  const runOf = (id: string) => api.ok('GET', `/runs/${id}`);
  await api.upload('f', 'setTimeout(() => {}, 5000)');
  const { array_id: array } = await api.ok('POST', '/arrays', {
    function_name: 'f',
    ...upTo(3),
    spread: true,
  });
  await cluster.time.pass(1000);
  const ids: string[] = (await api.ok('GET', `/arrays/${array}/items`)).items.map(
    ({ run_id }: { run_id: string }) => run_id,
  );
  assert.equal(new Set((await Promise.all(ids.map(runOf))).map((run) => run.node)).size, 3);
  const { run_id: last } = await api.ok('POST', '/submit', { function_name: 'f', after: ids });
  assert.match((await runOf(last)).waits.why, /and 2 more/);

  await api.ok('PUT', '/tenants/other', {});
  const other = node.as({ actsFor: 'other' });
  await other.upload('f', '');
  await assert.rejects(other.ok('POST', '/submit', { function_name: 'f', after: last }), /404.*no run/);

  (await cluster.master()).crash();
  await cluster.time.until('its success', async () => (await runOf(last)).state === 'succeeded');
  const { assigned_at: assignedAt } = await runOf(last);
  for (const id of ids) assert.ok((await runOf(id)).finished_at <= assignedAt);
});
