import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Grant } from '../../../../../node/calls/entries/authorizers/grant.ts';
import { requestHeadOf } from '../../../../../node/calls/entries/urls/request.ts';
import { aClient, anHttpHead } from '../../../../support/builders/calls.ts';

function forgedHeaders(revision: number, grant: Grant | null) {
  const rawHeaders = ['Host', 'a', 'X-Amzn-Request-Context', '{}', 'x_amzn_request_context', '{}'];
  const head = { method: 'GET', url: '/', httpVersion: '1.1', headers: { host: 'a' }, rawHeaders };
  const request = { head, client: aClient({ address: '127.0.0.1' }) };
  const admission = { principal: null, requestId: 'id', grant };
  const { headers } = requestHeadOf(
    request,
    { deployment: { handler: null, dependencies: null, revision } },
    admission,
  );
  return headers.filter(([name]) => /amzn/i.test(name)).length;
}

test("a client cannot forge the Lambda Web Adapter's context, except for an old version without an authorizer", () => {
  const grant: Grant = { type: 'jwt', claims: {}, scopes: null };
  assert.deepEqual([forgedHeaders(3, null), forgedHeaders(2, grant), forgedHeaders(2, null)], [0, 0, 2]);
});

test("a server gets a request's claims about its origin only from a proxy, and never its Expect", () => {
  const rawHeaders = [
    'Expect',
    '100-continue',
    'X-Real-IP',
    'r',
    'X-Forwarded-Host',
    'h',
    'X-Request-Id',
    'i',
    ...['SCRIPT_NAME', 'X_Real_IP', 'X-Forwarded_For', 'X_Own'].flatMap((name) => [name, '1']),
  ];
  const head = { method: 'GET', url: '/', httpVersion: '1.1', headers: { host: 'a' }, rawHeaders };
  for (const [isProxied, expected] of [
    [true, [undefined, 'r', 'h', 'i', 'a']],
    [false, [undefined, undefined, 'a', 'id', 'a']],
  ] as const) {
    const request = { head, client: aClient({ address: '192.0.2.1', isProxied }) };
    const routed = requestHeadOf(request, {}, { principal: null, requestId: 'id', grant: null }, '/routed');
    assert.deepEqual([routed.target, new Map(routed.headers).has('SCRIPT_NAME')], ['/routed', false]);
    const headers = new Map(
      requestHeadOf(request, {}, { principal: null, requestId: 'id', grant: null }).headers,
    );
    assert.deepEqual(
      ['Expect', 'X-Real-IP', 'X-Forwarded-Host', 'X-Request-Id', 'Host'].map((name) => headers.get(name)),
      expected,
    );
    assert.deepEqual(
      [...headers.keys()].filter((name) => name.includes('_')),
      isProxied ? ['SCRIPT_NAME', 'X_Own'] : ['X_Own'],
    );
  }
});

test('a server is told the length by which the node reads the body, whatever the Connection header names', () => {
  const headers = { host: 'a', connection: 'close, Content-Length', 'content-length': '007' };
  const rawHeaders = Object.entries(headers).flat();
  for (const connection of [headers.connection, 'close']) {
    const head = {
      method: 'POST',
      url: '/',
      httpVersion: '1.1',
      headers: { ...headers, connection },
      rawHeaders,
    };
    const admission = { principal: null, requestId: 'id', grant: null };
    const sent = requestHeadOf({ head, client: aClient() }, {}, admission);
    assert.deepEqual(
      sent.headers.filter(([name]) => /length/i.test(name)),
      [['Content-Length', '7']],
    );
    assert.equal(sent.input, 'body');
  }
});

test('a client cannot name a calling function to a server', () => {
  const rawHeaders = ['X-Fsched-Caller', 'shop/cart', 'x_fsched_caller', 'shop/cart'];
  const request = { head: anHttpHead({ headers: { host: 'a' }, rawHeaders }), client: aClient() };
  const { headers } = requestHeadOf(request, {}, { principal: null, requestId: 'id', grant: null });
  assert.deepEqual(
    headers.filter(([name]) => /caller/i.test(name)),
    [],
  );
});
