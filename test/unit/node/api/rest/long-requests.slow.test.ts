/** Requests in progress when their token is revoked. */
import assert from 'node:assert/strict';
import { PassThrough } from 'node:stream';
import { test } from 'node:test';
import { OpenResponses, RECHECK_MS } from '../../../../../node/calls/http/open-responses.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger as logger } from '../../../../support/silent-logger.ts';
import { type Rest, sendRaw, startRest } from './harness.ts';

function revoke(rest: Rest): Promise<void> {
  rest.stub.authenticator.delete('given');
  return rest.server.sync();
}

test('output and backups break off for a revoked token, and go on for other callers', async () => {
  for (const [method, path] of [
    ['GET', '/runs/r1/output?follow=true'],
    ['GET', '/runs/r1/output'],
    ['POST', '/cluster/backup'],
  ] as const) {
    await using rest = await startRest();
    const streams: PassThrough[] = [];
    const open = async () => {
      const stream = new PassThrough();
      streams.push(stream);
      stream.write('before');
      return succeed(stream);
    };
    rest.stub.onOutput = open;
    rest.stub.services.cluster.backUp = open;
    const callers = [rest.stub.addToken('given', 'admin'), rest.stub.addToken('other', 'admin'), {}];
    const responses = await Promise.all(
      callers.map((headers) => fetch(rest.url + path, { method, headers })),
    );
    await revoke(rest);
    for (const stream of streams) stream.end(' after');
    assert.deepEqual(await Promise.all(responses.map((each) => each.text().catch(() => 'broken'))), [
      'broken',
      'before after',
      'before after',
    ]);
  }
});

test('a waiting request gets 401 instead of its result, also without a change of the state', async () => {
  const clock = new FakeClock();
  await using rest = await startRest({}, undefined, { clock });
  const { runReader } = rest.stub.services;
  const awaitEnd = runReader.awaitEnd.bind(runReader);
  runReader.awaitEnd = async (...asked) => {
    rest.stub.authenticator.delete('given');
    clock.advance(RECHECK_MS);
    await settled();
    return awaitEnd(...asked);
  };
  const headers = rest.stub.addToken('given', 'submit');
  const { status, json } = await rest.call('POST', '/submit?wait=30', { function_name: 'f' }, headers);
  assert.deepEqual([status, json.code], [401, 'UNAUTHORIZED']);
});

test('a change whose body is held back is refused, but one that has arrived gets its response', async () => {
  await using rest = await startRest();
  const { localNode } = rest.stub.services;
  const { authority } = localNode;
  localNode.authority = () => {
    void revoke(rest);
    return authority();
  };
  const { authorization } = rest.stub.addToken('given', 'admin');
  const head = `POST /tokens HTTP/1.1\r\nHost: a\r\nAuthorization: ${authorization}\r\nContent-Length: 9\r\n\r\n`;
  assert.match(await sendRaw(rest.port, head), /^HTTP\/1.1 401/);
  localNode.authority = authority;
  rest.stub.master.record = async () => succeed(await revoke(rest));
  const created = await rest.call('POST', '/tokens', { kind: 'api' }, rest.stub.addToken('given', 'admin'));
  assert.equal(created.status, 201);
});

test('a response is aborted once, and not if it ended during its check', async () => {
  const responses = new OpenResponses({ clock: new FakeClock(), logger });
  const aborted: string[] = [];
  const watch = (name: string) =>
    responses.watch({ isAllowed: async () => false, abort: () => aborted.push(name) });
  watch('open');
  const end = watch('ended');
  await Promise.all([responses.check(), responses.check(), end()]);
  assert.deepEqual(aborted, ['open']);
});
