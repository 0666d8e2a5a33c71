/** The routes that list, show and cancel runs, and read their output. */
import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { test } from 'node:test';
import { succeed } from '../../../../protocols/schema/outcome.ts';
import { runOf, WAIT } from '../features/steps.ts';
import { askedOf, column, RUN, shareScene } from './scene.ts';

const shared = shareScene();

test('the run list applies its filters, and each page starts where the previous one ended', async (t) => {
  const { node, api, task_id } = await shared();
  const other = await api.upload('other', 'process.exit(1)');
  const ids: string[] = [];
  for (const name of ['f', 'other', 'f', 'f']) ids.unshift((await api.ok('POST', WAIT, runOf(name))).run_id);
  const list = async (query: string) => column((await api.ok('GET', `/runs?${query}`)).runs, 'run_id');
  assert.deepEqual(await list('state=failed'), [ids[2]]);
  assert.deepEqual(await list(`task_id=${other}`), [ids[2]]);
  assert.deepEqual(await list(`state=succeeded&task_id=${task_id}&limit=2`), ids.slice(0, 2));
  const { next } = await api.ok('GET', '/runs?limit=2');
  assert.deepEqual(await list(`cursor=${next}`), ids.slice(2));
  const reader = t.mock.method(node.parts.services.runReader, 'list');
  assert.deepEqual(await list(''), ids);
  assert.deepEqual(askedOf(reader), [{ state: null, taskId: null, limit: 100, after: null, within: null }]);
  for (const query of [
    'cursor=q1',
    'state=asleep',
    'limit=0',
    'limit=1001',
    'limit=x',
    'limit=1.5',
    'task_id=',
    'state=queued&state=lost',
  ]) {
    const bad = await api.request('GET', `/runs?${query}`);
    assert.equal(bad.status, 400, query);
  }
});

test('a run has its result once it has ended, and can be cancelled until then', async () => {
  const { api } = await shared();
  const done = `/runs/${(await api.ok('POST', WAIT, runOf('f'))).run_id}`;
  const busy = `/runs/${(await api.ok('POST', '/submit', runOf('f', 600_000))).run_id}`;
  assert.equal((await api.ok('GET', done)).result.exit_status, 0);
  assert.equal((await api.ok('GET', busy)).result, null);
  assert.partialDeepStrictEqual(await api.request('DELETE', busy), {
    status: 200,
    json: { state: 'cancelled' },
  });
  assert.partialDeepStrictEqual(await api.request('DELETE', done), {
    status: 409,
    json: { code: 'CONFLICT' },
  });
  for (const method of ['GET', 'DELETE']) assert.equal((await api.request(method, '/runs/nope')).status, 404);
});

test('output is returned byte for byte, and unknown runs and streams are refused', async (t) => {
  const { node, api } = await shared();
  await api.upload('noisy', 'console.log("out"); console.error("err")');
  const path = `/runs/${(await api.ok('POST', WAIT, runOf('noisy'))).run_id}/output`;
  assert.partialDeepStrictEqual(await api.request('GET', `${path}?stream=stderr`), {
    text: 'err\n',
    headers: { 'content-type': 'application/octet-stream', 'x-content-type-options': 'nosniff' },
  });
  assert.equal((await api.request('GET', '/runs/nope/output')).status, 404);
  for (const query of ['stream=stdin', 'follow=maybe'])
    assert.equal((await api.request('GET', `${path}?${query}`)).status, 400, query);
  // A simulated program can print only text.
  const bytes = Buffer.of(0, 255, 10);
  t.mock.method(node.parts.services.runReader.output, 'open', async () => succeed(Readable.from([bytes])));
  assert.deepEqual(await node.time.during('the output', buffer(await api.open('GET', path))), bytes);
});

test("following a run's output sends the headers at once, streams the bytes, and ends when the run ends", async () => {
  const { node, api } = await shared();
  await api.upload('twice', `for (const ms of [2000, 4000]) setTimeout(() => console.log(ms), ms)`);
  const path = `/runs/${(await api.ok('POST', '/submit', runOf('twice'))).run_id}/output`;
  assert.equal((await api.request('GET', path)).text, '', 'without follow');
  const output = await node.time.during('the head', api.open('GET', `${path}?follow=true`), 1000);
  const chunks = await node.time.during('the output', output.setEncoding('utf8').toArray());
  assert.deepEqual(chunks, ['2000\n', '4000\n']);
});

test('a client that disconnects ends the wait for its run, and the reading of its output', async (t) => {
  const { node, task_id } = await shared();
  const { runReader } = node.parts.services;
  const wait = t.mock.method(runReader, 'awaitEnd').mock;
  const open = t.mock.method(runReader.output, 'open').mock;
  const impatient = node.as({ patienceMs: 1000 });
  await impatient.request('POST', RUN, { task_id, command: 'node', input_size: 600_000, unmeasured: true });
  await impatient.request('GET', `/runs/${wait.calls[0]?.arguments[0]}/output?follow=true`);
  await node.time.pass(1000);
  assert.equal(wait.calls[0]?.arguments[2].aborted, true, 'the wait');
  assert.equal(open.calls[0]?.arguments[2].signal.aborted, true, 'the output');
  const opened = await open.calls[0]?.result;
  assert.equal(opened?.ok && opened.value.destroyed, true, 'the stream');
});
