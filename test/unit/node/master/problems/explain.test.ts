import assert from 'node:assert/strict';
import { test } from 'node:test';
import { causeIn, type ExplainDependencies, explain } from '../../../../../node/master/problems/explain.ts';
import { describeSickNodes } from '../../../../../node/master/scheduler/ejections.ts';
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
    { version: 1, stream: 'stderr', text: "Traceback:\n  File x\nKeyError: 'id'\nGET / 500\n" },
    { version: 1, stream: 'stdout', text: 'TypeError: only data\n' },
    { version: 7, stream: 'stderr', text: 'TypeError: the secret of a deleted version\n' },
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

test('a message has no cause after the rotation of a secret that only an older version uses', async () => {
  const { stateStore } = stateWithTask();
  const secrets = [
    {
      name: 'env:A',
      size: 1,
      sealed: { keyId: '', box: '' },
      createdAtMs: 0,
      replacedAtMs: 0,
      updatedBy: 'ci',
    },
  ];
  const tables = {
    task: () => undefined,
    run: () => undefined,
    tenants: stateStore.tenants,
    secretStores: { get: () => ({ tenant: 'default', revision: 1, secrets }) },
    versionsOf: () => [
      { ...TASK, version: 1, settings: { useSecrets: ['A'] } },
      { ...TASK, version: 2 },
    ],
  };
  assert.match(await detailsOf({}, { stateStore: tables }), /left out/);
});

test('a message has no cause if its function or run is gone, with their secrets', async () => {
  assert.match(await detailsOf({ functionName: 'deleted' }), /left out/);
  assert.match(await detailsOf({ code: 'runs-failing', runId: 'archived' }), /left out/);
  assert.equal(await detailsOf({ functionName: 'deleted', code: 'domain-without-site' }), 'status 500');
});

test('the secrets of every version are hidden, unless they are too many to search', async () => {
  const { stateStore, apply } = stateWithTask();
  for (let at = 0; at < 30; at++) apply({ type: 'task-create', task: { ...TASK, id: `later-${at}` } });
  const holding = (secretOf: (owner: string) => string): Partial<ExplainDependencies> => ({
    stateStore,
    secretService: { open: (owner) => succeed([{ name: 'URL', value: Buffer.from(secretOf(owner)) }]) },
  });
  const onlyOldest = holding((owner) => (owner === `task ${TASK.id}` ? SECRET : 'x'.repeat(60_000)));
  assert.equal(await detailsOf({ details: SECRET }, onlyOldest), '[secret]');
  assert.match(
    await detailsOf(
      {},
      holding((owner) => owner.padEnd(60_000)),
    ),
    /left out/,
  );
});

test("the message about an ejected node lacks the function's error", async () => {
  const warning = describeSickNodes([{ node: 'n', task: TASK, reason: `no (${SECRET})` }], () => 'n2');
  assert.match(await detailsOf({ code: 'node-ejected', details: warning ?? '' }), /fail on n2.*there$/);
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
