import assert from 'node:assert/strict';
import { test } from 'node:test';
import { causeIn, type ExplainDependencies, explain } from '../../../../../node/master/problems/explain.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { ofFunction, type Problem } from '../../../../../protocols/schema/problem.ts';
import { assignment, spec, stateWithTask, TASK } from '../../cluster/state/fixtures.ts';

const SECRET = 'postgres://shop:hunter2-x9@db/shop';

async function detailsOf(changes: Partial<Problem>, more: Partial<ExplainDependencies> = {}) {
  const { stateStore, apply } = stateWithTask();
  apply({ type: 'run-create', spec: spec('r'), assignment: assignment() });
  const explained = await explain(
    { ...ofFunction('calls-failing', TASK, 'status 500'), ...changes },
    {
      stateStore,
      secretService: { open: () => succeed([{ name: 'URL', value: Buffer.from(SECRET) }]) },
      readLog: async () => [],
      readStderr: async () => `starting\nno login with hunter2-x9\n`,
      clock: { nowMs: () => 0 },
      ...more,
    },
  );
  return explained.details;
}

test("a message has the exception from the server's log, once", async () => {
  const readLog: ExplainDependencies['readLog'] = async () => [
    { stream: 'stderr', text: "Traceback:\n  File x\nKeyError: 'id'\nGET / 500\n" },
    { stream: 'stdout', text: 'TypeError: only data\n' },
  ];
  assert.equal(await detailsOf({}, { readLog }), "status 500; it wrote: KeyError: 'id'");
  assert.equal(await detailsOf({ details: "KeyError: 'id'" }, { readLog }), "KeyError: 'id'");
  assert.equal(await detailsOf({ code: 'work-overdue' }, { readLog }), 'status 500');
  assert.equal(await detailsOf({}, { readLog: () => Promise.reject(new Error('damaged')) }), 'status 500');
});

test("a message has the last line of a scheduled run, and none of the function's secrets", async () => {
  const problem = { code: 'schedule-failing', runId: 'r', details: `cannot open ${SECRET}` } as const;
  assert.equal(await detailsOf(problem), 'cannot open [secret]; it wrote: no login with [secret]');
  assert.equal(await detailsOf({ details: 'no postgres://shop:hun…r2-x9@db/shop here' }), 'no … here');
});

test('a message has no cause while the secrets cannot be opened', async () => {
  const secretService = { open: () => fail({ code: 'NO_KEY', message: '' } as const) };
  assert.doesNotMatch(await detailsOf({ details: SECRET }, { secretService }), /hunter/);
});

test('the problem of a deleted function stays as it is', async () => {
  assert.equal(await detailsOf({ functionName: 'deleted' }), 'status 500');
});

test('the cause is the line that names the exception', () => {
  for (const line of [
    'django.db.utils.OperationalError: no such table: shop',
    'psycopg2.errors.UndefinedTable: relation "shop" does not exist',
    'Error [ERR_MODULE_NOT_FOUND]: Cannot find package',
    'java.lang.NullPointerException',
    "app.rb:3:in `x': undefined method (NoMethodError)",
    'PHP Fatal error:  Allowed memory size exhausted',
    'panic: nil map',
  ])
    assert.equal(causeIn(`Error: earlier\n${line}\n  at main\n`, false), line);
  assert.equal(causeIn('GET / 500 Internal Server Error\n', false), '');
  assert.equal(causeIn('one\ntwo\n\n', true), 'two');
});
