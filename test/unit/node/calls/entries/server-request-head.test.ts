import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeRequest, requestHeadOf } from '../../../../../node/calls/entries/urls/request.ts';
import { aClient, anHttpHead } from '../../../../support/builders/calls.ts';

/** Returns those of the client's headers that a server gets, and those that a handler gets. */
function passed(names: readonly string[], client = aClient({ address: '192.0.2.1' })) {
  const rawHeaders = names.flatMap((name) => [name, '1']);
  const request = { head: anHttpHead({ headers: { host: 'a' }, rawHeaders }), client };
  const { headers } = requestHeadOf(request, { principal: null, requestId: 'id', grant: null });
  return {
    server: names.filter((name) => new Map(headers).has(name)),
    handler: names.filter((name) => describeRequest(request, null).headers.has(name.toLowerCase())),
  };
}

test("not even a proxy can send the headers of an event, a calling function or Lambda's adapters", () => {
  const names = [
    ...['X-Fsched-Deadline-Ms', 'x_fsched_deadline_ms', 'X-Fsched-Caller', 'x.fsched.caller'],
    ...['x-fsched-authorizer', 'X_Fsched-Authorizer', 'x.fsched.authorizer'],
    ...['X-Amzn-Request-Context', 'x_amzn_request_context', 'X-Amzn-Lambda-Context', 'x_amzn_lambda_context'],
    ...['X-Apigateway-Event', 'X-Apigateway-Context', 'X-Amzn-Trace-Id'],
  ];
  const harmless = ['X-Amzn-Trace-Id'];
  assert.deepEqual(passed(names, aClient({ isProxied: true })), { server: harmless, handler: harmless });
});

test('only a proxy can say who has signed in', () => {
  const names = [
    ...['X-Amzn-Oidc-Identity', 'X-Goog-Authenticated-User-Email', 'X-MS-CLIENT-PRINCIPAL'],
    ...['Cf-Access-Authenticated-User-Email', 'X-Forwarded-User', 'X-Auth-Request-Email', 'Remote-User'],
  ];
  const lookAlikes = names.map((name) => name.replace('-', '_'));
  assert.deepEqual(passed([...names, ...lookAlikes]), { server: [], handler: [] });
  assert.deepEqual(passed([...names, ...lookAlikes], aClient({ isProxied: true })), {
    server: names,
    handler: names,
  });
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
    const routed = requestHeadOf(request, { principal: null, requestId: 'id', grant: null }, '/routed');
    assert.deepEqual([routed.target, new Map(routed.headers).has('SCRIPT_NAME')], ['/routed', false]);
    const headers = new Map(
      requestHeadOf(request, { principal: null, requestId: 'id', grant: null }).headers,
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
    const sent = requestHeadOf({ head, client: aClient() }, admission);
    assert.deepEqual(
      sent.headers.filter(([name]) => /length/i.test(name)),
      [['Content-Length', '7']],
    );
    assert.equal(sent.input, 'body');
  }
});
