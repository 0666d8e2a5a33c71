import assert from 'node:assert/strict';
import { test } from 'node:test';
import { normalizeTarget } from '../../../node/rest/request-target.ts';

function normalized(url: string, ...rawHeaders: string[]) {
  const request = { url, rawHeaders, headers: { host: rawHeaders[1] } };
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
