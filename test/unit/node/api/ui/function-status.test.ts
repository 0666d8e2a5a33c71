import assert from 'node:assert/strict';
import { test } from 'node:test';
import { filterRows, functionRows, withRefused } from '../../../../../node/api/ui/function-status.ts';

const handler = { runtime: 'python', file: 'app.py', name: 'handler' } as const;
const version = (name: string, tenant = 'default') => ({
  name,
  tenant,
  task_id: `id-${name}`,
  deployment: { handler: name === 'script' ? null : handler, environments: [] },
});
const calls = (name: string, errors: number, rejected: number) => ({
  name,
  tenant: 'default',
  errors,
  rejected,
  cache: [{ instances: 1 }, { instances: 2 }],
});
const failure = (name: string, superseded: boolean) => ({
  tenant: 'default',
  function_name: name,
  superseded,
});

const rows = functionRows(
  [version('shop', 'Team'), ...['shop', 'api', 'mended', 'script'].map((name) => version(name))],
  [calls('shop', 1, 2), calls('api', 0, 0), calls('deleted', 1, 0)],
  [failure('shop', false), failure('new', false), failure('mended', true), failure('gone', true)],
);

test('the list has a status for each function, also for one whose first deploy failed', () => {
  assert.deepEqual(
    rows.map(({ key, taskId, status, hasProblem }) => [key, taskId, status, hasProblem]),
    [
      ['default/api', 'id-api', '3 running', false],
      ['default/mended', 'id-mended', 'idle', false],
      ['default/new', null, 'deploy failed', true],
      ['default/script', 'id-script', 'program', false],
      ['default/shop', 'id-shop', '3 running, deploy failed, 1 error, 2 rejected', true],
      ['Team/shop', 'id-shop', 'idle', false],
    ],
  );
  assert.equal(functionRows([version('api')], null, [])[0]?.status, '');
});

test('the filter needs every word in the name, the tenant or the status', () => {
  const keys = (filter: string) => filterRows(rows, filter).map(({ key }) => key);
  assert.deepEqual(keys(' SHOP  failed '), ['default/shop']);
  assert.deepEqual(keys('team'), ['Team/shop']);
  assert.deepEqual(keys('fault'), []);
  assert.equal(keys('').length, rows.length);
});

test('refused requests count as rejected, but are no problem of the function', () => {
  const refused = [{ tenant: 'default', name: 'api', count: 60 }];
  const [row] = functionRows([version('api')], [], [], refused);
  assert.deepEqual([row?.status, row?.hasProblem], ['idle, 60 rejected', false]);
  const once = withRefused([], refused, (key) => `id of ${key}`);
  assert.deepEqual(
    withRefused(once, refused, () => null).map(({ task_id, calls, rejected }) => [task_id, calls, rejected]),
    [['id of default/api', 0, 120]],
  );
});

test('a failed event is a problem of its function, in its tenant only', () => {
  const listed = functionRows(
    [version('mail'), version('mail', 'Team')],
    [],
    [],
    [],
    [failure('mail', true)],
  );
  assert.deepEqual(
    listed.map(({ status, hasProblem }) => [status, hasProblem]),
    [
      ['idle, failed events', true],
      ['idle', false],
    ],
  );
});
