import assert from 'node:assert/strict';
import { test } from 'node:test';
import { framingError, normalizeTarget } from '../../../../../node/calls/http/request-target.ts';

function normalized(url: string, ...rawHeaders: string[]) {
  const request = { method: 'OPTIONS', url, rawHeaders, headers: { host: rawHeaders[1] } };
  return normalizeTarget(request)?.code ?? [request.url, request.headers.host, ...rawHeaders];
}

test('an absolute request target gives the path, and replaces the Host header', () => {
  assert.deepEqual(normalized('HTTP://a:1/b?c', 'host', 'other'), ['/b?c', 'a:1', 'host', 'a:1']);
  assert.deepEqual(normalized('https://a?c'), ['/?c', 'a', 'Host', 'a']);
  assert.deepEqual(normalized('http://a'), ['/', 'a', 'Host', 'a']);
  for (const url of ['//a/b', '*']) assert.deepEqual(normalized(url, 'Host', 'n'), [url, 'n', 'Host', 'n']);
});

test('a request whose host is ambiguous is refused', () => {
  assert.equal(normalized('/', 'Host', 'a', 'HOST', 'a'), 'BAD_REQUEST');
  for (const url of ['http://user@a/', 'ftp://a/', 'http:///b']) assert.equal(normalized(url), 'BAD_REQUEST');
});

test('an invalid Host is refused', () => {
  const isValid = (host: string) => normalized('/', 'Host', host) !== 'BAD_REQUEST';
  for (const host of ['a b', 'a/b', 'u@a', 'a:x', 'a:1:2', '[::1', 'a%', 'a#', 'a\\b', 'é'])
    assert.equal(isValid(host), false, host);
  for (const host of ['A_b-c.d.', 'a:', '10.0.0.1:80', '[::1]:80', '[fe80::1%eth0]'])
    assert.equal(isValid(host), true, host);
  assert.equal(normalized('http://a:x/'), 'BAD_REQUEST');
  assert.equal(normalizeTarget({ method: 'GET', url: '*', headers: {}, rawHeaders: [] })?.statusCode, 400);
});

test('a transfer coding is removed or refused, never dropped', () => {
  for (const [codings, httpVersion, status] of [
    [undefined, '1.0', undefined],
    ['Chunked', '1.1', undefined],
    ['identity, chunked', '1.1', undefined],
    ['gzip, chunked', '1.1', 501],
    ['gzip', '1.1', 400],
    ['chunked', '1.0', 400],
  ] as const)
    assert.equal(
      framingError({ headers: { 'transfer-encoding': codings }, httpVersion })?.statusCode,
      status,
      codings,
    );
});
