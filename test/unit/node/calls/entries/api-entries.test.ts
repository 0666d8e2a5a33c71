import assert from 'node:assert/strict';
import { IncomingMessage, ServerResponse } from 'node:http';
import { Socket } from 'node:net';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { fastify } from 'fastify';
import { ROUTER_OPTIONS } from '../../../../../node/api/rest/app.ts';
import { apiEntry } from '../../../../../node/calls/entries/api-entries.ts';
import { INVOKE_ROUTE } from '../../../../../node/calls/entries/invoke/entry.ts';
import { LAMBDA_INVOKE, LAMBDA_STREAM } from '../../../../../node/calls/entries/lambda/entry.ts';
import { anHttpHead } from '../../../../support/builders/calls.ts';

const ROUTES = [INVOKE_ROUTE, LAMBDA_INVOKE, LAMBDA_STREAM];
const isCall = (url: string, headers = {}, method = 'POST') =>
  apiEntry(anHttpHead({ method, url, headers })) !== null;

test('everything but a direct call is left to the daemon', () => {
  const event = { 'x-amz-invocation-type': 'Event' };
  assert.equal(isCall('/functions/f/invoke', {}, 'GET'), false);
  for (const [url, headers, expected] of [
    ['/functions/web%40live/invoke?logs=true', {}, true],
    ['/functions/f/logs', {}, false],
    ['/functions/%zz/invoke', {}, false],
    ['/functions/f/invoke?%64urable=true', {}, false],
    ['/functions/f/invoke', { prefer: 'respond-async' }, false],
    ['/2015-03-31/functions/f%3A1/invocations?Qualifier=1', {}, true],
    ['/2015-03-31/functions/f/invocations', event, false],
    ['/2021-11-15/functions/f/response-streaming-invocations', event, true],
  ] as const)
    assert.equal(isCall(url, headers), expected, url);
});

test("a path is a call exactly if the daemon's router would take it for one", async () => {
  let isRouted = false;
  await using app = fastify({ routerOptions: ROUTER_OPTIONS, frameworkErrors: () => undefined });
  const onRequest = () => {
    isRouted = true;
  };
  for (const route of ROUTES) app.post(route, { onRequest }, () => '');
  app.setNotFoundHandler(() => undefined);
  await app.ready();
  const socket = new Socket();
  const routes = (url: string) => {
    const request = Object.assign(new IncomingMessage(socket), { method: 'POST', url });
    isRouted = false;
    app.routing(request, new ServerResponse(request));
    return isRouted;
  };
  const pieces = [
    '',
    '/',
    '?',
    '#',
    ';',
    '%',
    '%25',
    '%2F',
    '%2f',
    '%3F',
    '%23',
    '%40',
    '%36',
    '%C3%A9',
    '%C3',
    '.',
    'F',
  ];
  const edit = fc.tuple(fc.nat(70), fc.constantFrom('encode', 'encode', 'encode', ...pieces));
  const names = [
    'f',
    '',
    'f@live',
    'f%3A1',
    'f'.repeat(512),
    'f'.repeat(513),
    '%40'.repeat(200),
    '%40'.repeat(513),
  ];
  let calls = 0;
  const property = fc.property(
    fc.constantFrom(...ROUTES),
    fc.constantFrom(...names),
    fc.array(edit, { maxLength: 3 }),
    (route, name, edits) => {
      let url = route.replace(':name', name);
      for (const [position, piece] of edits) {
        const at = 1 + (position % url.length);
        const isEncoding = piece === 'encode' && at < url.length;
        const added = isEncoding ? `%${url.charCodeAt(at).toString(16)}` : piece;
        url = url.slice(0, at) + added + url.slice(at + Number(isEncoding));
      }
      calls += Number(isCall(url));
      assert.equal(isCall(url), routes(url), url);
    },
  );
  await fc.assert(property, { seed: 1, numRuns: 3000 });
  assert.ok(calls > 500, `${calls} calls`);
});
