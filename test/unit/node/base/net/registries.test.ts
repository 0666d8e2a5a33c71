import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { endpointOf, parseRegistry } from '../../../../../node/base/net/endpoints.ts';
import { judgeBy } from '../../../../../node/base/net/permit.ts';
import { aPermit } from '../../../../support/builders/permits.ts';

const permits = (registries: string[], url: string, address: string, allowed: string[] = []): boolean =>
  judgeBy(aPermit({ purpose: 'pull', registries, allowed })).permits(endpointOf(new URL(url)), address);

describe('the registry policy', () => {
  test('the registry policy allows only public addresses for a host that is not listed', () => {
    assert.equal(permits([], 'https://a.test', '192.0.2.1'), true);
    for (const address of ['10.0.0.1', '127.0.0.1', '::1', '::ffff:a00:1', '169.254.169.254', '0.0.0.0'])
      assert.equal(permits(['b.test'], 'https://a.test', address), false, address);
    assert.equal(permits([], 'https://a.test', '10.0.0.1', ['10.0.0.0/8']), true);
  });

  test('the registry policy allows private and loopback addresses for a listed host and port', () => {
    for (const address of ['10.0.0.1', '127.0.0.1', '::1', 'fd12::1'])
      assert.equal(permits(['A.test:5000'], 'http://a.test:5000/v2', address), true, address);
    for (const url of ['http://a.test:5001', 'https://a.test', 'http://b.a.test:5000'])
      assert.equal(permits(['a.test:5000'], url, '10.0.0.1'), false, url);
    for (const url of ['http://a.test', 'https://a.test']) assert.ok(permits(['a.test'], url, '10.0.0.1'));
    assert.equal(permits(['a.test'], 'http://a.test:22', '10.0.0.1'), false);
  });

  test('the registry policy blocks a listed host name that resolves to a metadata service', () => {
    for (const address of ['169.254.169.254', '::ffff:169.254.169.254', 'fd00:ec2::254', '100.100.100.200'])
      assert.equal(permits(['a.test'], 'http://a.test', address), false, address);
  });

  test('parseRegistry accepts HOST:PORT and HTTP URLs, and rejects patterns, networks and file paths', () => {
    assert.deepEqual(parseRegistry('[0::1]:443'), [{ host: '::1', port: 443 }]);
    assert.deepEqual(parseRegistry('https://user:word@a.test/simple'), [{ host: 'a.test', port: 443 }]);
    for (const text of ['', '*.a.test', '10.0.0.0/8', 'a.test:70000', 'file:///wheels', '/wheels'])
      assert.deepEqual(parseRegistry(text), [], text);
  });
});
