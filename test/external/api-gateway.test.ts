/**
 * Tests the HTTP listener's events with libraries written for API Gateway, and compares them with SAM's events.
 * Installs packages from PyPI and npm.
 */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { test } from 'node:test';
import { promisify } from 'node:util';
import type { Invoker } from '../../node/calls/routing/types.ts';
import { succeed } from '../../protocols/schema/outcome.ts';
import { scratch } from '../support/builders/directories.ts';
import { aRoute, aRouteSet } from '../support/builders/routes.ts';
import { requestUrl } from '../support/lambda/url-request.ts';
import { aTask } from '../unit/node/api/rest/fixtures.ts';
import { startRest } from '../unit/node/api/rest/harness.ts';
import { StubNode } from '../unit/node/api/rest/stub-node.ts';

const PYPI = [
  'aws-lambda-powertools==3.42.1',
  'pydantic==2.14.4',
  'mangum==0.22.0',
  'flask==3.1.3',
  'starlette',
];
const SAM = 'aws-sam-cli==1.170.0';
const NPM = ['serverless-http@4.0.0', 'express@4.22.3'];
const CONSUMERS = join(import.meta.dirname, '../support/gateway/consumers.py');
const BINARY = Buffer.of(0xff, 0, 0xe9);

type Event = Record<string, Record<string, unknown>>;
type Handler = (event: Event) => Promise<unknown>;

async function install(directory: string): Promise<void> {
  const run = promisify(execFile);
  const pip = ['-m', 'pip', 'install', '--quiet', '--no-compile', '--target', directory];
  await run('python3', [...pip, ...PYPI]);
  await run('python3', [...pip, '--no-deps', SAM]);
  await run('npm', ['install', '--ignore-scripts', '--no-audit', '--prefix', directory, ...NPM]);
}

function expressHandler(directory: string): Handler {
  const load = createRequire(join(directory, 'index.js'));
  const express = load('express');
  // biome-ignore lint/suspicious/noExplicitAny: Express is installed without its types.
  const reverse = (request: any, response: any): void => {
    const tags = [request.query.tag].flat();
    response.set('x-seen', JSON.stringify([request.params.item, tags, request.get('x-name')]));
    response.status(201).cookie('a', '1').cookie('b', '2').type('image/png').send(request.body.reverse());
  };
  const app = express().post('/items/:item', express.raw({ type: '*/*' }), reverse);
  return load('serverless-http')(app, { binary: ['image/png'] });
}

test('HTTP events and responses are compatible with tools written for API Gateway', async (t) => {
  using directory = scratch();
  await install(directory.path);
  const env = { PATH: process.env.PATH, PYTHONPATH: directory.path, AWS_EC2_METADATA_DISABLED: 'true' };
  using child = spawn('python3', [CONSUMERS], { env, stdio: ['pipe', 'pipe', 'inherit'] });
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const python = async (name: string, value: object) => {
    child.stdin.write(`${JSON.stringify([name, value])}\n`);
    return JSON.parse((await lines.next()).value ?? '');
  };

  let handler: Handler;
  const resolve: Invoker['resolve'] = async (name) =>
    succeed({
      ...aTask('t'),
      name,
      settings: { url: 'public', urlPayload: name === 'url1' ? '1.0' : '2.0' },
    });
  const invoke: Invoker['invoke'] = async (_task, { event }) => {
    const value = Buffer.from(JSON.stringify(await handler(JSON.parse(String(event)))));
    return succeed({ type: 'value', value, durationMs: 1 });
  };
  const stub = new StubNode();
  Object.assign(stub.invoker, { resolve, invoke });
  const keys = ['POST /items/{item}', 'GET /', 'GET /files/{proxy+}'];
  const { routeSets } = stub.stateStore;
  routeSets.named = ({ name }) => {
    const routes = keys.map((key) => aRoute(key, { payload: name === 'api1' ? '1.0' : '2.0' }));
    return name.startsWith('api')
      ? aRouteSet({ name, routes, stage: 'Prod', binaryMediaTypes: ['image/png'] })
      : undefined;
  };
  await using rest = await startRest(
    { functionUrls: { host: '127.0.0.1', port: 0, domain: 'fn.test' } },
    stub,
  );
  const urlOf = (name: string): string => rest.server.functionUrls?.replace('*', name) ?? '';

  const libraries: Record<string, Handler> = {
    Powertools: (event) => python('powertools', event),
    Mangum: (event) => python('mangum', event),
    'serverless-http': expressHandler(directory.path),
  };
  for (const [library, handle] of Object.entries(libraries))
    for (const host of ['api1', 'api2', 'url1', 'url2'])
      await t.test(`${library} handles a request to the host ${host}`, async () => {
        handler = handle;
        const sent = { 'Content-Type': 'image/png', 'X-Name': Buffer.from('größe').toString('latin1') };
        const { status, headers, bytes } = await requestUrl(
          `${urlOf(host)}/items/7?tag=a+b&tag=%26`,
          sent,
          BINARY,
        );
        assert.deepEqual(
          [status, headers['content-type'], bytes],
          [201, 'image/png', Buffer.from(BINARY).reverse()],
        );
        const seen = JSON.parse(Buffer.from(String(headers['x-seen']), 'latin1').toString());
        assert.deepEqual(seen, ['7', ['a b', '&'], 'größe']);
        assert.deepEqual(headers['set-cookie']?.map((cookie) => cookie.slice(0, 3)).sort(), ['a=1', 'b=2']);
      });

  await t.test('Powertools reads the events of authorizers, and its policies are enforced', async () => {
    handler = async (event) =>
      'type' in event ? python('authorize', event) : { statusCode: 200, body: JSON.stringify(event) };
    const { named } = routeSets;
    const routes = [aRoute('ANY /items/{item}', { access: 'token', authorizer: 'a' })];
    for (const kind of [
      { type: 'token' },
      { type: 'request', payload: '1.0' },
      { type: 'request' },
    ] as const) {
      routeSets.named = () => aRouteSet({ routes, authorizers: [{ name: 'a', functionName: 'f', ...kind }] });
      const ask = (item: string, body?: string) =>
        requestUrl(`${urlOf('shop')}/items/${item}`, { authorization: 'ann', 'user-agent': 'test' }, body);
      assert.deepEqual((await ask('7')).json().requestContext.authorizer, { lambda: { plan: 'free' } });
      assert.deepEqual([(await ask('secret')).status, (await ask('7', 'body')).status], [403, 403]);
    }
    routeSets.named = named;
  });

  const requests = [
    ['GET', '/', '/', {}, ''],
    ['GET', '/files/{proxy+}', '/files/a/b.txt?x=1&x=2&y=%C3%A9+z&empty', { Cookie: 'a=1; b=2' }, ''],
    ['POST', '/items/{item}', '/items/7', { 'Content-Type': 'application/json' }, '{"a":"é"}'],
    ['POST', '/items/{item}', '/items/7', { 'Content-Type': 'image/png' }, BINARY],
  ] as const;
  for (const payload of ['1.0', '2.0'])
    await t.test(`SAM generates the same events as fsched in payload format ${payload}`, async () => {
      handler = async (event) => ({ statusCode: 200, body: JSON.stringify(event) });
      for (const [method, route, target, headers, body] of requests) {
        const url = urlOf(`api${payload[0]}`) + target;
        const ours = (await requestUrl(url, headers, body || undefined, method)).json();
        const request = {
          payload,
          method,
          route,
          target,
          headers,
          body: Buffer.from(body).toString('base64'),
        };
        assert.deepEqual(comparable(ours, headers), comparable(await python('sam', request), headers));
      }
    });
});

/**
 * Returns the event without ids, times and generated headers. It also normalizes format 2.0, in which SAM differs from
 * API Gateway's documentation: SAM keeps empty fields, the case of header names and the Cookie header.
 */
function comparable(
  { headers = {}, multiValueHeaders, requestContext = {}, ...rest }: Event,
  sent: object,
): object {
  const { httpMethod, resourcePath, routeKey, stage } = requestContext;
  const isV2 = 'version' in rest;
  const isEmpty = (value: unknown): boolean =>
    value === null || ['""', '[]', '{}'].includes(JSON.stringify(value));
  const names = Object.keys(sent).filter((name) => !(isV2 && name === 'Cookie'));
  return {
    ...Object.fromEntries(Object.entries(rest).filter(([, value]) => !(isV2 && isEmpty(value)))),
    headers: names.map((name) => [headers[name] ?? headers[name.toLowerCase()], multiValueHeaders?.[name]]),
    context: { httpMethod, resourcePath, routeKey, stage },
  };
}
