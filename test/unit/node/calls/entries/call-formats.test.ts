/** The corners of the mapping between HTTP messages and the payload formats. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { configuredHost, resolveAliasHost } from '../../../../../node/api/rest/control/hosts.ts';
import { withCors } from '../../../../../node/calls/entries/urls/cors.ts';
import { destinationOf } from '../../../../../node/calls/entries/urls/destination.ts';
import { encodeEvent } from '../../../../../node/calls/entries/urls/event.ts';
import { describeRequest } from '../../../../../node/calls/entries/urls/request.ts';
import {
  decodeHttpResponse,
  decodeStreamHead,
  frame,
  permittedHeaders,
} from '../../../../../node/calls/entries/urls/response.ts';
import type { Client } from '../../../../../node/calls/http/client.ts';
import type { Principal } from '../../../../../node/calls/http/principal.ts';
import type { Cors } from '../../../../../protocols/schema/cors.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { aClient, aPrincipal } from '../../../../support/builders/calls.ts';
import { aliasOf } from '../../../../support/builders/entities.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';

function requestOf(
  url: string,
  rawHeaders: string[] = [],
  client: Partial<Client> = {},
  principal: Principal | null = null,
) {
  const headers = { host: rawHeaders[0] === 'Host' ? rawHeaders[1] : undefined };
  const head = { method: 'GET', url, httpVersion: '1.1', headers, rawHeaders };
  return describeRequest({ head, client: aClient(client) }, principal);
}

const event = (payload: '1.0' | '2.0', request: ReturnType<typeof requestOf>, facts: object = {}) =>
  JSON.parse(
    String(
      encodeEvent(
        request,
        {
          urlId: 'f',
          payload,
          match: null,
          requestId: 'r',
          nowMs: 0,
          body: Buffer.alloc(0),
          grant: null,
          ...facts,
        },
        { tenant: 'default' },
      ),
    ),
  );

test('only a proxy may say where a request came from, and the port follows the host or the scheme', () => {
  const claims = ['X-Forwarded-For', 'a', 'x-forwarded-for', 'b', 'X-Forwarded-Proto', 'https'];
  for (const [rawHeaders, client, expected] of [
    [claims, {}, '192.0.2.1 http 80'],
    [claims, { isProxied: true }, 'a,b https 443'],
    [claims, { address: '127.0.0.1' }, 'a,b https 443'],
    [[], { isTls: true }, '192.0.2.1 https 443'],
    [['Host', 'f:8400'], {}, '192.0.2.1 http 8400'],
  ] as const) {
    const { headers } = requestOf('/', [...rawHeaders], client);
    assert.equal(
      ['for', 'proto', 'port'].map((name) => headers.get(`x-forwarded-${name}`)?.values).join(' '),
      expected,
    );
  }
});

test('an event of format 2.0 has only the fields that its request gives', () => {
  const bare = event('2.0', requestOf('/'));
  assert.deepEqual(Object.keys(bare), [
    ...['version', 'routeKey', 'rawPath', 'rawQueryString', 'headers', 'requestContext', 'isBase64Encoded'],
  ]);
  assert.partialDeepStrictEqual(bare, {
    rawQueryString: '',
    isBase64Encoded: false,
    requestContext: { accountId: 'anonymous', domainName: '', domainPrefix: 'f', http: { userAgent: '' } },
  });
  assert.ok(!('authorizer' in bare.requestContext));
  const headers = ['Cookie', 'a=1;; b=2', 'Cookie', 'c=3', 'User-Agent', 'x', 'user-agent', '\xe9'];
  const full = event('2.0', requestOf('/??a=1&__proto__=2&__proto__=3', headers), {
    domain: 'www.shop.test',
  });
  assert.deepEqual(full.cookies, ['a=1', 'b=2', 'c=3']);
  assert.equal(JSON.stringify(full.queryStringParameters), '{"?a":"1","__proto__":"2,3"}');
  assert.partialDeepStrictEqual(full.requestContext, { domainPrefix: 'www', http: { userAgent: 'x,é' } });
});

test("an event's time follows the clock, to the second", () => {
  const times = [999, 1000, 1999].map((nowMs) => event('2.0', requestOf('/'), { nowMs }).requestContext.time);
  assert.deepEqual(
    times,
    ['00', '01', '01'].map((second) => `01/Jan/1970:00:00:${second} +0000`),
  );
});

test('a body is in base64 unless it is valid text of a type that its payload format takes for text', () => {
  const match = { route: { method: 'ANY', path: '/' }, set: { binaryMediaTypes: ['font/*', 'image/*'] } };
  for (const [payload, type, body, expected] of [
    ['2.0', 'text/plain', 'a', false],
    ['2.0', 'text/plain', '\xff', true],
    ['2.0', 'image/png', 'a', true],
    ['1.0', 'image/png; q=1', 'a', true],
    ['1.0', 'image/png', '', false],
    ['1.0', 'video/mp4', 'a', false],
    ['1.0', 'video/mp4', '\xff', true],
  ] as const) {
    const made = event(payload, requestOf('/', ['Content-Type', type]), {
      match,
      body: Buffer.from(body, 'latin1'),
    });
    assert.deepEqual([made.isBase64Encoded, made.body], [expected, expected ? btoa(body) : body || null]);
  }
});

test('an event of format 1.0 without a route has a catch-all resource, the last of each value, and its caller', () => {
  assert.partialDeepStrictEqual(event('1.0', requestOf('/')), {
    resource: '/',
    pathParameters: null,
    queryStringParameters: null,
    multiValueQueryStringParameters: null,
    stageVariables: null,
    requestContext: { stage: '$default', identity: { user: null, userAgent: null } },
  });
  const request = requestOf(
    '/a//b/?q=1&q=2',
    ['User-Agent', 'x', 'user-agent', 'y'],
    {},
    aPrincipal({ tokenId: 't', who: 'ann' }),
  );
  const accountId = '000000000000';
  const identity = {
    accessKey: 't',
    caller: 't',
    user: 't',
    accountId,
    userArn: `arn:aws:iam::${accountId}:user/ann`,
  };
  assert.partialDeepStrictEqual(event('1.0', request, { domain: 'www.shop.test' }), {
    resource: '/{proxy+}',
    pathParameters: { proxy: 'a/b' },
    queryStringParameters: { q: '2' },
    headers: { 'User-Agent': 'y' },
    requestContext: {
      domainName: 'www.shop.test',
      domainPrefix: 'www',
      identity: { ...identity, userAgent: 'y' },
    },
  });
});

test('a return value gives its headers once each, or is refused with the field at fault', () => {
  const decode = (fields: object) => {
    const value = Buffer.from(JSON.stringify({ statusCode: 204, ...fields }));
    const response = decodeHttpResponse(value, '1.0', false);
    return response.ok ? [...response.value.headers, response.value.body].join(' ').trim() : response.error;
  };
  for (const [fields, expected] of [
    [{ headers: { A: 1, b: null, c: 2 }, multiValueHeaders: { a: ['1', '3'], d: null } }, /^c,2 a,1 a,3$/],
    [{ body: { a: 1 } }, /^{"a":1}$/],
    [{ body: 'YQ==', isBase64Encoded: true }, /^a$/],
    [{ body: 'YQ==', isBase64Encoded: false }, /^YQ==$/],
    [{ body: '!', isBase64Encoded: true }, /valid base64/],
    [{ isBase64Encoded: 'yes' }, /true or false/],
    [{ headers: [] }, /"headers" must/],
    [{ headers: 'a' }, /"headers" must/],
    [{ headers: { a: ['1'] }, multiValueHeaders: { a: ['1'] } }, /header a must be a string/],
    [{ multiValueHeaders: [] }, /"multiValueHeaders" must/],
    [{ multiValueHeaders: { a: [], b: '1' } }, /"multiValueHeaders" must/],
    [{ cookies: 'a' }, /"cookies" must/],
    [{ multiValueHeaders: { ['a'.repeat(1024)]: Array(17).fill('') } }, /at most/],
    [{ multiValueHeaders: { ['a'.repeat(1024)]: Array(16).fill('') } }, /^a{1024},/],
  ] as const)
    assert.match(decode(fields), expected);
});

test("a stream's head gets a default type only if it has a body and no type, and loses forbidden headers", () => {
  const headersOf = (json: string) => {
    const head = decodeStreamHead(JSON.parse(json));
    return head.ok && head.value.headers.join(' ');
  };
  assert.deepEqual(
    ['{}', '{"statusCode":204}', '{"headers":{"a":"1","Content-Type":"t"}}', '[]'].map(headersOf),
    [...['content-type,application/octet-stream', '', 'a,1 content-type,t', false]],
  );
  assert.deepEqual(
    permittedHeaders([
      ['a', '1'],
      ['upgrade', '1'],
      ['a b', '1'],
      ['a', '\n'],
    ]),
    [['a', '1']],
  );
});

test('a declared length counts only for an empty response to HEAD', () => {
  const lengthOf = (method: string, body: string, status = 200) =>
    frame({ status, headers: [['content-length', '9']], body: Buffer.from(body) }, method)
      .headers.map(([, value]) => value)
      .join();
  assert.deepEqual(
    [
      lengthOf('HEAD', ''),
      lengthOf('HEAD', 'ab'),
      lengthOf('GET', ''),
      lengthOf('GET', 'a', 205),
      lengthOf('GET', 'a', 304),
      lengthOf('GET', 'a', 204),
    ],
    ['9', '2', '0', '0', '', ''],
  );
});

test('CORS grants a wildcard only without credentials, and a preflight only for an allowed method', () => {
  const asking = {
    origin: 'o',
    'access-control-request-method': 'PUT',
    'access-control-request-headers': 'h',
  };
  const granted = (cors: Cors, method = 'OPTIONS', request: Partial<typeof asking> = asking) =>
    withCors([], { allowOrigins: ['x', '*'], ...cors }, method, request)
      .slice(0, -1)
      .join(' ')
      .replace(/access-control-(allow-)?/g, '');
  assert.equal(granted({ exposeHeaders: ['a', 'b'] }, 'GET'), 'origin,* expose-headers,a,b');
  const withCredentials = (origin: string, ...allowOrigins: string[]) =>
    granted({ allowOrigins, allowCredentials: true }, 'GET', { origin });
  assert.equal(withCredentials('https://a.b.test', '*'), 'origin,*');
  assert.equal(withCredentials('null', '*'), 'origin,*');
  for (const open of ['https://*', 'https://*.test', 'https://*b.test', 'https://a.b.*', 'https://a.b.test*'])
    assert.equal(withCredentials('https://a.b.test', open), 'origin,https://a.b.test', open);
  assert.equal(withCredentials('http://1.2.3.4', 'http://*.3.4'), 'origin,http://1.2.3.4');
  assert.equal(withCredentials('https://a.github.io', 'https://*.github.io'), 'origin,https://a.github.io');
  for (const own of ['https://a.b.test:1', 'https://*.b.test:1', 'https://a*.B.test:*', 'https://a.b.test:*'])
    assert.equal(
      withCredentials('https://a.b.test:1', '*', own),
      'origin,https://a.b.test:1 credentials,true',
      own,
    );
  assert.equal(granted({ allowMethods: ['*'], allowHeaders: ['*'] }), 'origin,* methods,PUT headers,h');
  assert.equal(
    granted({ allowMethods: ['get', 'put'], allowHeaders: ['a'] }),
    'origin,* methods,GET,PUT headers,a',
  );
  assert.deepEqual([granted({ allowMethods: ['GET'] }), granted({}, 'GET', {})], ['', '']);
});

test('a host label finds its alias at any double dash, and in another case only if that is unambiguous', async () => {
  const references = ['a--b@c', 'f@Live', 'f@Two', 'f@TWO', 'f@closed', '@x'];
  const services: Parameters<typeof resolveAliasHost>[0] = {
    invoker: {
      async resolve(id) {
        if (!references.includes(id)) return fail({ code: 'NOT_FOUND', message: '' });
        const closed = { qualifier: 'any', versions: [] };
        return succeed({
          ...handlerTask(id),
          selection: id === 'f@closed' ? closed : { ...closed, url: 'public' },
        });
      },
    },
    stateStore: {
      aliases: {
        ofFunction: (name) =>
          name === 'f' ? ['Live', 'Two', 'TWO'].map((alias) => aliasOf('f', 't', { name: alias })) : [],
      },
    },
  };
  const find = async (name: string) =>
    (await resolveAliasHost(services, { name, tenant: 'default' }))?.id ?? null;
  assert.deepEqual(await Promise.all(['a--b--c', 'f--live', 'f--two', 'f--closed', '--x'].map(find)), [
    ...['a--b@c', 'f@Live', null, null, null],
  ]);
});

test("a return value's own content type is not followed by a default one", () => {
  const value = Buffer.from('{"statusCode":200,"headers":{"a":"1","Content-Type":"t"}}');
  const response = decodeHttpResponse(value, '2.0', false);
  assert.equal(response.ok && response.value.headers.join(' '), 'a,1 content-type,t');
});

test("a URL from Lambda's API is public only with a permission, and never against its function's setting", () => {
  const permitted = [{ id: 's', action: 'lambda:InvokeFunctionUrl' }] as const;
  for (const [authType, statements, alias, setting, expected] of [
    [null, permitted, null, 'public', undefined],
    ['AWS_IAM', permitted, null, 'public', 'token'],
    ['NONE', [], null, 'public', 'refused'],
    ['NONE', permitted, null, undefined, 'public'],
    ['NONE', permitted, null, 'token', 'token'],
    ['NONE', permitted, 'live', 'token', 'public'],
  ] as const) {
    const url = authType && { label: 'f', authType, createdAtMs: 0, updatedAtMs: 0 };
    const resource = { tenant: 'default', functionName: 'f', tags: [], alias, statements, url };
    const host = configuredHost(resource, { ...handlerTask('f'), settings: setting ? { url: setting } : {} });
    assert.equal(host?.type === 'function' ? host.access : host?.type, expected);
  }
});

test('a function without CORS settings answers its own preflight requests', () => {
  const head = {
    method: 'OPTIONS',
    url: '/',
    httpVersion: '1.1',
    rawHeaders: [],
    headers: { origin: 'o', 'access-control-request-method': 'PUT' },
  };
  const host = { type: 'function', access: 'public', task: null, tenant: 'default', urlId: 'f' } as const;
  assert.deepEqual(
    [undefined, { allowOrigins: ['*'] }].map((cors) => destinationOf({ ...host, cors }, head).type),
    ['function', 'preflight'],
  );
});
