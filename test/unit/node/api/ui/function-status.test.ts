import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { FunctionSummary } from '../../../../../client/index.ts';
import {
  filterRows,
  functionRows,
  type HealthReport,
  headlineOf,
  tabOfProblem,
  unwellOf,
  withRefused,
} from '../../../../../node/api/ui/function-status.ts';

const version = (name: string, tenant = 'default') => ({ name, tenant, task_id: `id-${name}` });
const summary = (name: string, health: FunctionSummary['health'], ...problems: string[]) => ({
  ...version(name),
  kind: name === 'script' ? ('program' as const) : ('handler' as const),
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

test('the output of a program is under its runs, and that of a handler in its log', () => {
  assert.equal(rows.find(({ name }) => name === 'script')?.outputTab, 'runs');
  assert.equal(rows.find(({ name }) => name === 'api')?.outputTab, 'logs');
});

test('the functions with problems are listed with their causes, the worst first', () => {
  assert.deepEqual(
    unwellOf(rows).map(({ name, problems }) => `${name}: ${problems}`),
    ['shop: 3 of 3 calls failed', 'api: the last deploy failed', 'new: it has no version yet'],
  );
  assert.deepEqual(headlineOf(rows, report), {
    state: 'unwell',
    title: '3 of 5 functions have problems',
    detail: '1 failing, 1 degraded, 1 deploy failed, 1 unknown, 1 idle',
  });
});

test('an earlier report does not count after an error', () => {
  const stale = { ...reportOf([summary('api', 'healthy')]), error: 'no master' };
  assert.equal(functionRows([version('api')], stale, [])[0]?.status, 'unknown');
});

test('all is well only if every function was checked on every node', () => {
  const stateOf = (given: HealthReport, ...names: string[]) =>
    headlineOf(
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
  const titleOf = (given: HealthReport) => headlineOf(functionRows([], given, []), given).title;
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
