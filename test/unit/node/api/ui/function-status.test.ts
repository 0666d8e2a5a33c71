import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { FunctionSummary } from '../../../../../client/index.ts';
import {
  filterRows,
  functionRows,
  type HealthReport,
  headlineOf,
  type ListedProblem,
  linkOfProblem,
  tabOfProblem,
  withRefused,
} from '../../../../../node/api/ui/function-status.ts';

const version = (name: string, tenant = 'default') => ({ name, tenant, task_id: `id-${name}` });
const summary = (name: string, health: FunctionSummary['health'], ...problems: string[]) => ({
  ...version(name),
  health,
  problems,
});
const reportOf = (functions: ReturnType<typeof summary>[], unreachable: string[] = []): HealthReport => ({
  value: { functions, unreachable },
  error: null,
});
const failure = (name: string, superseded: boolean) => ({
  tenant: 'default',
  function_name: name,
  superseded,
});

const report = reportOf([
  summary('shop', 'failing', '3 of 3 calls failed'),
  summary('api', 'degraded', 'the last deploy failed'),
  summary('script', 'idle'),
]);
const rows = functionRows([version('shop', 'Team'), version('shop'), version('api')], report, [
  failure('api', false),
  failure('new', false),
  failure('gone', true),
]);

test("a function's status is the master's health, or that its first deploy failed, or unknown", () => {
  assert.deepEqual(
    rows.map(({ key, status }) => `${key}: ${status}`),
    [
      'default/api: degraded',
      'default/new: deploy failed',
      'default/script: idle',
      'default/shop: failing',
      'Team/shop: unknown',
    ],
  );
});

test('a function that is unwell without a listed problem still needs attention', () => {
  assert.deepEqual(headlineOf(0, rows, report), {
    state: 'unwell',
    title: '3 of 5 functions need attention',
    detail: 'Functions: 1 failing, 1 degraded, 1 deploy failed, 1 unknown, 1 idle',
  });
});

test("the cluster's problems lead the page, whatever is known of the functions", () => {
  const healthy = reportOf([summary('api', 'healthy')]);
  for (const given of [
    healthy,
    reportOf([]),
    { value: null, error: null },
    { ...healthy, error: 'no master' },
  ]) {
    const { state, title } = headlineOf(2, functionRows([], given, []), given);
    assert.deepEqual({ state, title }, { state: 'unwell', title: '2 problems' });
  }
});

test('a problem leads to the screen of its subject, if there is one', () => {
  const pathOf = (kind: ListedProblem['kind'], name: string, id?: string) =>
    linkOfProblem({ code: 'calls-failing', kind, tenant: 'Team', name, id }, (named) =>
      named.name === 'shop' ? `id-${named.tenant}` : undefined,
    )?.path;
  assert.deepEqual(pathOf('function', 'shop'), ['functions', 'id-Team', 'logs']);
  assert.equal(pathOf('function', 'deleted'), undefined);
  assert.deepEqual(pathOf('node', 'n1', 'peer'), ['nodes', 'peer']);
  assert.deepEqual(pathOf('schedule', 'shop'), ['triggers']);
  assert.deepEqual(pathOf('domain', 'example.com'), ['domains']);
  assert.equal(pathOf('routes', 'shop'), undefined);
});

test('an earlier report does not count after an error', () => {
  const stale = { ...reportOf([summary('api', 'healthy')]), error: 'no master' };
  assert.equal(functionRows([version('api')], stale, [])[0]?.status, 'unknown');
});

test('all is well only if every function was checked on every node', () => {
  const stateOf = (given: HealthReport, ...names: string[]) =>
    headlineOf(
      0,
      functionRows(
        names.map((name) => version(name)),
        given,
        [],
      ),
      given,
    ).state;
  const well = [summary('api', 'healthy'), summary('script', 'idle')];
  assert.equal(stateOf(reportOf(well), 'api'), 'well');
  assert.equal(stateOf(reportOf([])), 'empty');
  assert.equal(stateOf({ value: null, error: null }), 'loading');
  assert.equal(stateOf({ value: null, error: 'no master' }), 'unknown');
  assert.equal(stateOf({ ...reportOf(well), error: 'no master' }), 'unknown');
  assert.equal(stateOf(reportOf(well, ['node-2'])), 'unknown');
  assert.equal(stateOf(reportOf(well), 'unreported'), 'unknown');
  assert.equal(stateOf(reportOf([summary('jobs', 'idle', 'its workers cannot be checked')])), 'unwell');
});

test('an idle function is not called healthy', () => {
  const titleOf = (given: HealthReport) => headlineOf(0, functionRows([], given, []), given).title;
  assert.match(titleOf(reportOf([summary('api', 'healthy')])), /healthy/);
  assert.doesNotMatch(titleOf(reportOf([summary('api', 'healthy'), summary('shop', 'idle')])), /healthy/);
});

test('each problem that the master reports leads to the tab with its details', () => {
  assert.deepEqual(
    ['calls-failing', 'deploy-failed', 'schedule-failing', 'workers-short', undefined].map(tabOfProblem),
    ['logs', 'versions', 'runs', 'instances', 'instances'],
  );
});

test('the filter needs every word in the name, the tenant or the status', () => {
  const keys = (filter: string) => filterRows(rows, filter).map(({ key }) => key);
  assert.deepEqual(keys(' SHOP  failing '), ['default/shop']);
  assert.deepEqual(keys('team'), ['Team/shop']);
  assert.deepEqual(keys('fault'), []);
  assert.equal(keys('').length, rows.length);
});

test('refused requests count as rejected', () => {
  const refused = [{ tenant: 'default', name: 'api', count: 60 }];
  const once = withRefused([], refused, (key) => `id of ${key}`);
  assert.deepEqual(
    withRefused(once, refused, () => null).map(({ task_id, calls, rejected }) => [task_id, calls, rejected]),
    [['id of default/api', 0, 120]],
  );
});
