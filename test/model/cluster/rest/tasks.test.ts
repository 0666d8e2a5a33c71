/** The routes that list, limit and delete tasks. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { aTask } from '../../../unit/node/api/rest/fixtures.ts';
import { runOf, SLEEPER } from '../features/steps.ts';
import { column, HANDLER, shareScene, watchAudit } from './scene.ts';

const shared = shareScene();

test('tasks are listed newest first, and pages continue even if the last task of a page was deleted', async () => {
  const { node, api } = await shared();
  await api.ok('PUT', '/tenants/paged', {});
  const own = node.as({ actsFor: 'paged' });
  const ids = new Map<string, string>();
  for (const name of 'abcde') {
    ids.set(name, await own.upload(name, '//'));
    await node.time.pass(10);
  }
  const read = async (query: string) => {
    const { tasks, total, next } = await own.ok('GET', `/tasks?limit=2${query}`);
    return { names: column(tasks, 'name').join(''), total, next };
  };
  const first = await read('');
  assert.partialDeepStrictEqual(first, { names: 'ed', total: 5 });
  const second = await read(`&cursor=${first.next}`);
  assert.equal(second.names, 'cb');
  await own.ok('DELETE', `/tasks/${ids.get('b')}`);
  assert.deepEqual(await read(`&cursor=${second.next}`), { names: 'a', total: 4, next: null });
  assert.equal((await own.request('GET', '/tasks?cursor=b')).status, 400);
});

test('without a limit, the task list is complete', async (t) => {
  const { node, api } = await shared();
  t.mock.method(node.parts.stateStore, 'tasks', () =>
    Array.from({ length: 1001 }, (_, at) => aTask(`t${at}`, at)),
  );
  const { tasks, total, next } = await api.ok('GET', '/tasks');
  assert.deepEqual({ listed: tasks.length, total, next }, { listed: 1001, total: 1001, next: null });
});

test('an unknown task id gets 404, and a malformed one 400', async () => {
  const { api } = await shared();
  const missing = await api.request('GET', '/tasks/nope');
  assert.equal(missing.status, 404);
  assert.deepEqual(Object.keys(missing.json), ['message', 'code']);
  assert.equal(missing.json.code, 'NOT_FOUND');
  assert.match(String(missing.json.message), /"nope".*GET \/tasks/);
  assert.equal((await api.request('GET', `/tasks/${'x'.repeat(200)}`)).status, 400);
  assert.equal((await api.request('GET', '/tasks/a%00b')).status, 400);
  assert.equal((await api.request('GET', '/tasks/%zz')).status, 400);
  const long = await api.request('GET', `/tasks/${'x'.repeat(600)}`);
  assert.deepEqual([long.status, long.json.message], [404, 'not found: the id in the path is too long']);
});

test('the concurrency limit of a function can be set and removed', async () => {
  const { node, api, task_id } = await shared();
  const audited = watchAudit(node);
  const put = async (max_running: unknown, id = task_id) => {
    const { status, json } = await api.request('PUT', `/tasks/${id}/limits`, { max_running });
    return status === 200 ? json.max_running : status;
  };
  assert.deepEqual([await put(3), await put(null), await put(1, 'none')], [3, null, 404]);
  for (const wrong of [0, 1.5, 'many', undefined]) assert.equal(await put(wrong), 400);
  const { action, subject } = audited()[0] ?? {};
  assert.deepEqual([action, subject], ['PUT /tasks/:task_id/limits', task_id]);
});

test('deleting a task with unfinished runs needs force, and deletion is audited', async () => {
  const { node, api } = await shared();
  const busy = await api.upload('busy', SLEEPER);
  const idle = await api.upload('idle', SLEEPER);
  const { run_id } = await api.ok('POST', '/submit', runOf('busy', 600_000));
  const audited = watchAudit(node);
  const remove = (tail: string) => api.request('DELETE', `/tasks/${tail}`);
  assert.partialDeepStrictEqual(await remove(busy), { status: 409, json: { code: 'CONFLICT' } });
  assert.equal((await remove(`${busy}?force=false`)).status, 409);
  assert.equal((await remove(`${busy}?force=yes`)).status, 400);
  assert.deepEqual((await remove(`${busy}?force=true`)).json, {
    task_id: busy,
    name: 'busy',
    version: 1,
    newest_version: null,
    cancelled_runs: [run_id],
  });
  assert.deepEqual((await remove(idle)).json.cancelled_runs, []);
  assert.equal((await remove(idle)).status, 404);
  assert.partialDeepStrictEqual(audited()[0], { action: 'DELETE /tasks/:task_id', subject: busy });
});

test('an upload retains both its memory and its CPUs, which are separate fields', async () => {
  const { api } = await shared();
  const id = await api.upload('large', '//', { memory_bytes: String(2 ** 30), cpus: '2' });
  assert.partialDeepStrictEqual(await api.ok('GET', `/tasks/${id}`), { memory_bytes: 2 ** 30, cpus: 2 });
});

test("deleting the alias that a function's URL calls gives a warning with the version to restore", async () => {
  const { api } = await shared();
  await api.deploy('site', HANDLER);
  for (const alias of ['live', 'beta'])
    await api.ok('PUT', `/functions/site/aliases/${alias}`, { version: 1 });
  await api.deploy('site', HANDLER, { url: 'public', url_alias: 'live' });
  const warningsOf = async (alias: string) =>
    (await api.ok('DELETE', `/functions/site/aliases/${alias}`)).warnings;
  assert.equal(await warningsOf('beta'), undefined);
  assert.match(String(await warningsOf('live')), /fsched alias set site@live 1/);
});
