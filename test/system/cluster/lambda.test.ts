/**
 * AWS's clients, runtimes and adapters against one cluster. This installs packages from PyPI and the Go module proxy.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { test } from 'node:test';
import { RUN_AS, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { awsCli, Boto3, buildBootstrap, installClients, type Key } from '../../support/lambda/clients.ts';
import { requestUrl } from '../../support/lambda/url-request.ts';

const ECHO = `
import os, time
calls = []
def handler(event, context):
    print("got", event.get("log"))
    calls.append(event)
    time.sleep(event.get("sleep", 0))
    if "raise" in event: raise KeyError("größe")
    if "exit" in event: os._exit(3)
    return {"event": event, "version": context.function_version, "id": context.aws_request_id, "seen": calls.count(event)}
`;
const WEB = `
from fastapi import FastAPI, Request, Response
from mangum import Mangum
app = FastAPI()
handler = Mangum(app)

@app.get("/items/{name}")
def item(name: str, request: Request, response: Response):
    response.set_cookie("a", "1")
    response.set_cookie("b", "2")
    return {"name": name, "tags": request.query_params.getlist("tag"), "cookies": request.cookies}

@app.post("/reverse")
async def reverse(request: Request):
    return Response((await request.body())[::-1], 201, media_type="image/png")
`;

const needsBuilds = { skip: RUN_AS.length > 0 && 'builds do not run as root' };
const needsGo = { skip: spawnSync('go', ['version']).status !== 0 && 'needs Go' };
const logOf = ({ LogResult }: { LogResult: string }): string => Buffer.from(LogResult, 'base64').toString();

test("AWS's Lambda clients and runtimes work with a cluster and its function URLs", async (t) => {
  await installClients();
  await using cluster = await TestCluster.of(2, ['--function-urls', '127.0.0.1:0', '--allow-network']);
  const node = await cluster.follower();
  using user = new FunctionUser(node);
  using boto3 = new Boto3();
  const created = await user.ok('token', 'create', '--aws');
  const [, id = '', secret = ''] =
    /^AWS_ACCESS_KEY_ID=(\w+)\nAWS_SECRET_ACCESS_KEY=(\w+)$/.exec(created) ?? [];
  const key: Key = [id, secret];
  const invoke = (FunctionName: string, event: unknown = {}, more = {}, as = key) =>
    boto3.call(node.rest, as, 'invoke', { FunctionName, Payload: JSON.stringify(event), ...more });
  const errorOf = async (...call: Parameters<typeof invoke>) => (await invoke(...call)).Error?.Code;
  const finished = (runId: string) =>
    eventually('the end of the run', async () => {
      const { json } = await node.get(`/runs/${runId}`);
      return ['succeeded', 'failed'].includes(json.state) && json;
    });
  const newKey = async (path: string, body?: object) => {
    const { json } = await node.post(path, body ?? '');
    return { ...json, key: [json.aws_access_key_id, json.aws_secret_access_key] };
  };
  user.write({ 'echo.py': ECHO });
  await user.ok('deploy', 'echo.py', '--time-limit', '5s');
  const echo = await user.json('deploy', 'echo.py', '--url', 'token', '--max-instances', '1');

  await t.test('a RequestResponse invocation returns the value, the version and the log tail', async () => {
    const reply = await invoke('echo', { log: 'é'.repeat(3000) }, { LogType: 'Tail' });
    assert.deepEqual([reply.StatusCode, reply.FunctionError, reply.ExecutedVersion], [200, undefined, '2']);
    assert.equal(reply.Payload.id, reply.ResponseMetadata.RequestId);
    assert.match(logOf(reply), /^é{1900,2048}\nEND RequestId/);
    const large = { text: 'x'.repeat(5 * 1024 ** 2) };
    assert.deepEqual((await invoke('echo', large)).Payload.event, large);
    for (const [name, more, version] of [
      ['echo', { Qualifier: '1' }, '1'],
      ['echo', { Qualifier: '$LATEST' }, '2'],
      ['arn:aws:lambda:us-east-1:123456789012:function:echo:1', {}, '1'],
      ['123456789012:function:echo', {}, '2'],
    ] as const)
      assert.equal((await invoke(name, {}, more)).Payload?.version, version, name);
  });

  await t.test('the AWS CLI invokes a function', async () => {
    const words = ['lambda', 'invoke', '--function-name', 'echo', '--payload', '{"n":1}'];
    const output = await awsCli(node.rest, key, [...words, join(user.directory, 'out')]);
    assert.deepEqual(JSON.parse(output), { StatusCode: 200, ExecutedVersion: '2' });
    assert.deepEqual(JSON.parse(user.read('out').toString()).event, { n: 1 });
  });

  await t.test('the SDK does not repeat a call that has started', async () => {
    const slow = { FunctionName: 'echo', Payload: '{"sleep":3}' };
    const retried = await boto3.call(node.rest, key, 'invoke', slow, {
      read_timeout: 1,
      retries: { max_attempts: 10 },
    });
    assert.ok(retried.ResponseMetadata.RetryAttempts > 0);
    assert.ok(retried.Payload?.seen === 1 || retried.Error?.Code === 'ResourceConflictException');
    for (const [name, event, type] of [
      ['echo', { raise: 1 }, 'KeyError'],
      ['echo', { exit: 1 }, 'Runtime.ExitError'],
      ['echo:1', { sleep: 600 }, 'Sandbox.Timedout'],
    ] as const) {
      const { StatusCode, FunctionError, Payload, ResponseMetadata } = await invoke(name, event);
      assert.deepEqual(
        [StatusCode, FunctionError, Payload.errorType, ResponseMetadata.RetryAttempts],
        [200, 'Unhandled', type, 0],
      );
    }
  });

  await t.test('an Event invocation creates a durable run', async () => {
    const event = { n: 2, input_size: [224, 224] };
    const reply = await invoke('echo', event, { InvocationType: 'Event' });
    assert.equal(reply.StatusCode, 202);
    assert.deepEqual((await finished(reply.ResponseMetadata.RequestId)).result.value.event, event);
  });

  await t.test('invalid requests get the same errors as on Lambda', async () => {
    for (const [name, more, code] of [
      ['absent', { InvocationType: 'DryRun' }, 'ResourceNotFound'],
      ['absent', { InvocationType: 'Event' }, 'ResourceNotFound'],
      ['echo:9', {}, 'ResourceNotFound'],
      ['echo:prod', {}, 'ResourceNotFound'],
      ['echo:1', { Qualifier: '2' }, 'InvalidParameterValue'],
      ['echo', { InvocationType: 'event' }, 'InvalidParameterValue'],
      ['echo', { ClientContext: 'e30=' }, 'InvalidParameterValue'],
      ['echo', { Payload: '{' }, 'InvalidRequestContent'],
      ['echo', { Payload: '1'.repeat(6 * 1024 ** 2 + 1) }, 'RequestTooLarge'],
      ['echo', { Payload: '1'.repeat(1024 ** 2 + 1), InvocationType: 'Event' }, 'RequestTooLarge'],
    ] as const)
      assert.equal(await errorOf(name, {}, more), `${code}Exception`, name);
    assert.equal(
      (await boto3.call(node.rest, key, 'list_layers', {})).Error.Code,
      'UnknownOperationException',
    );
  });

  await t.test('an access key has the scope, tenant and lifetime of its token', async () => {
    assert.equal(await errorOf('echo', {}, {}, [id, 'wrong']), 'InvalidSignatureException');
    const reader = await newKey('/tokens', { kind: 'api', aws: true, scope: 'read' });
    assert.equal(await errorOf('echo', {}, {}, reader.key), 'AccessDeniedException');
    await node.request('/tenants/acme', {
      method: 'PUT',
      headers: { 'content-type': 'application/json' },
      body: '{}',
    });
    const first = await newKey('/tokens', { kind: 'api', aws: true, tenant: 'acme' });
    const second = await newKey(`/tokens/${first.id}/rotate`);
    for (const name of ['echo', echo.task_id])
      for (const InvocationType of ['RequestResponse', 'Event'])
        assert.equal(await errorOf(name, {}, { InvocationType }, second.key), 'ResourceNotFoundException');
    assert.equal(await errorOf('echo', {}, {}, first.key), 'UnrecognizedClientException');
    assert.equal(
      (await requestUrl(echo.function_url, { authorization: `Bearer ${second.token}` })).status,
      403,
    );
    const isStored = (text: string) =>
      spawnSync('grep', ['-rqiF', '-D', 'skip', text, node.dataDir]).status === 0;
    assert.deepEqual([id.slice(2, 18), id.slice(18), secret].map(isStored), [true, false, false]);
  });

  await t.test(
    'a function URL accepts a signed request, and hides the signature from the function',
    async () => {
      const url = `${echo.function_url}/a%20b//c?z=1&a-b=%C3%A9&a=2&a=1`;
      const headers = await boto3.call(url, key, 'sign', { method: 'POST', data: 'text' });
      const { event } = (await requestUrl(url, headers, 'text')).json();
      assert.equal(event.requestContext.authorizer.iam.userId, id.slice(2, 18).toLowerCase());
      assert.ok(!JSON.stringify(event).includes(id));
      assert.equal((await requestUrl(url, headers, 'other text')).status, 403);
    },
  );

  await t.test('FastAPI works through the Lambda adapter Mangum', needsBuilds, async () => {
    user.write({ 'web/app.py': WEB, 'web/requirements.txt': 'fastapi\nmangum\n' });
    const { function_url: url } = await user.json('deploy', 'web', '--url', 'public', '--concurrency', '4');
    const item = await requestUrl(`${url}/items/caf%C3%A9?tag=a&tag=b%2Cc`, { cookie: 'x=1; y=2' });
    assert.deepEqual(item.json(), { name: 'café', tags: ['a', 'b,c'], cookies: { x: '1', y: '2' } });
    assert.deepEqual(
      item.headers['set-cookie']?.map((cookie) => cookie.slice(0, 3)),
      ['a=1', 'b=2'],
    );
    assert.equal((await requestUrl(`${url}/items/a/`)).headers.location, `${url}/items/a`);
    const image = randomBytes(100_000);
    const reversed = await requestUrl(`${url}/reverse`, { 'content-type': 'image/png' }, image);
    assert.deepEqual([reversed.status, reversed.bytes], [201, image.reverse()]);
  });

  await t.test('awslambdaric runs with its dependencies', needsBuilds, async () => {
    user.write({
      'ric/app.py': ECHO,
      'ric/requirements.txt': 'awslambdaric\n',
      'ric/bootstrap': '#!/bin/sh\nexec python3 -m awslambdaric "$_HANDLER"\n',
    });
    assert.equal((await user.json('deploy', 'ric')).deployment.handler.runtime, 'provided');
    const reply = await invoke('ric', { log: 'é' }, { LogType: 'Tail' });
    assert.deepEqual(reply.Payload, {
      event: { log: 'é' },
      version: '1',
      id: reply.ResponseMetadata.RequestId,
      seen: 1,
    });
    assert.match(logOf(reply), /got é\n/);
    const { errorType, errorMessage, stackTrace } = (await invoke('ric', { raise: 1 })).Payload;
    assert.deepEqual([errorType, errorMessage], ['KeyError', "'größe'"]);
    assert.match(stackTrace[0], /app\.py/);
    assert.match(await user.fails(1, 'deploy', 'ric', '--handler', 'absent.handler'), /ImportModuleError/);
    await user.ok('deploy', 'ric', '--handler', 'absent.handler', '--no-verify');
    assert.equal((await invoke('ric')).Payload.errorType, 'Runtime.ImportModuleError');
  });

  await t.test('an aws-lambda-go bootstrap runs from a zip file', needsGo, async () => {
    const cwd = join(user.directory, 'go');
    await buildBootstrap(cwd);
    execFileSync('python3', ['-m', 'zipfile', '-c', '../go.zip', 'bootstrap'], { cwd });
    await user.ok('deploy', 'go.zip', '--max-instances', '1');
    const go = async (text: string) => (await invoke('go', { text })).Payload;
    const reply = await invoke('go', { text: 'é' }, { LogType: 'Tail' });
    assert.deepEqual(reply.Payload, { text: 'É', id: reply.ResponseMetadata.RequestId, calls: 1 });
    assert.match(logOf(reply), /go got 2\n/);
    assert.equal((await go('error')).errorMessage, 'größe');
    const large = await go('x'.repeat(2 ** 20));
    assert.deepEqual([large.text, large.calls], ['X'.repeat(2 ** 20), 3]);
    assert.match((await go('panic')).stackTrace.join(), /main\.go:\d+/);
    assert.equal((await go('again')).calls, 1);
    const queued = await invoke('go', { text: 'run' }, { InvocationType: 'Event' });
    assert.equal((await finished(queued.ResponseMetadata.RequestId)).result.value.text, 'RUN');
    await user.ok('deploy', 'go.zip', '--network', '--concurrency', '4');
    assert.equal((await go('shared')).text, 'SHARED');
  });
});
