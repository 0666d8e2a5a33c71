/** Tests which connections the build proxy allows. No test here opens a connection. */

import assert from 'node:assert/strict';
import { isIP } from 'node:net';
import { describe, test } from 'node:test';
import { ForbiddenHost, type Permit } from '../../../../../node/base/net/permit.ts';
import { upstreamFor } from '../../../../../node/base/net/upstream-proxy.ts';
import { Dialer } from '../../../../../node/code/environments/proxy/dialer.ts';
import { aPermit } from '../../../../support/builders/permits.ts';

const NAMES: Readonly<Record<string, readonly string[]>> = {
  'public.test': ['192.0.2.1'],
  'private.test': ['10.0.0.1'],
  'mixed.test': ['10.0.0.1', '192.0.2.1'],
  'metadata.test': ['169.254.169.254'],
  'member.test': ['198.51.100.2'],
  'self.test': ['192.0.2.9'],
};

const MACHINES = {
  own: ['192.0.2.9'],
  members: ['198.51.100.0/30', '2001:db8::7'],
  apis: [{ ranges: ['127.0.0.1', '198.51.100.1'], port: 8200 }],
};

async function routeOf(
  url: string,
  { registries = [''], allowed = [''], proxy = '', rules = [] as Permit['rules'] } = {},
): Promise<string> {
  const dialer = new Dialer(
    { registries, upstream: { http: proxy, https: proxy, noProxy: '' } },
    {
      permit: async () => aPermit({ purpose: 'build', allowed, rules, machines: MACHINES }),
      lookup: async (host) =>
        (NAMES[host] ?? assert.fail('unknown')).map((address) => ({ address, family: isIP(address) })),
    },
  );
  return dialer.route(new URL(url)).then(
    (route) => (route instanceof URL ? route.host : route.map(({ address }) => address).join()),
    (error) =>
      error instanceof ForbiddenHost
        ? String(/--allow-.*?(?= and|$)|metadata service|cluster's API/.exec(error.message))
        : 'failed',
  );
}

describe('the route of a build', () => {
  test('the build proxy routes a build only to permitted addresses', async () => {
    assert.equal(await routeOf('https://mixed.test'), '192.0.2.1');
    assert.equal(await routeOf('https://private.test'), '--allow-registry private.test:443');
    assert.equal(await routeOf('http://0xa000001:81'), '--allow-registry 10.0.0.1:81');
    assert.equal(await routeOf('https://private.test', { registries: ['private.test'] }), '10.0.0.1');
    assert.equal(await routeOf('https://private.test', { allowed: ['10.0.0.0/8'] }), '10.0.0.1');
    assert.equal(await routeOf('https://unknown.test'), 'failed');
    for (const host of ['metadata.test', '169.254.169.254', '[::ffff:a9fe:a9fe]', '2852039166'])
      assert.equal(
        await routeOf(`http://${host}`, { registries: ['metadata.test'] }),
        'metadata service',
        host,
      );
    assert.equal(await routeOf('http://224.0.0.1'), '--allow-dial');
  });

  test("the build proxy connects to the node's own machine only on the port of an allowed registry", async () => {
    const options = { allowed: ['0.0.0.0/0', '::/0'], registries: ['127.0.0.1:5000'] };
    for (const host of ['self.test', '127.0.0.1', '[::1]', '[::ffff:7f00:1]', '0.0.0.0', '[::]'])
      assert.match(await routeOf(`http://${host}:8201`, options), /^--allow-registry/, host);
    assert.equal(await routeOf('http://127.0.0.1:5000', options), '127.0.0.1');
  });

  test("the build proxy connects to another member's addresses only if an option names them", async () => {
    for (const host of ['member.test', '198.51.100.3', '[::ffff:c633:6401]', '[2001:db8::7]'])
      assert.equal(await routeOf(`http://${host}`), `--allow-registry ${host}:80`);
    assert.equal(await routeOf('http://198.51.100.4'), '198.51.100.4');
    assert.equal(await routeOf('http://member.test', { registries: ['member.test'] }), '198.51.100.2');
    assert.equal(await routeOf('http://member.test', { allowed: ['198.51.100.0/24'] }), '198.51.100.2');
  });

  test("a tenant's rule opens a private registry to its builds", async () => {
    const rules = [{ tenant: 'acme', rules: ['private.test:443'] }];
    assert.equal(await routeOf('https://private.test', { rules }), '10.0.0.1');
    assert.match(await routeOf('http://private.test', { rules }), /^--allow-registry/);
  });

  test('a refusal does not advise opening the API', async () => {
    assert.equal(await routeOf('http://127.0.0.1:8200', { allowed: ['0.0.0.0/0'] }), "cluster's API");
    assert.equal(await routeOf('http://198.51.100.1:8200'), "cluster's API");
  });

  test("the build proxy uses the operator's proxy, unless the target is known to be private", async () => {
    const options = { proxy: 'proxy.test:3128', registries: ['private.test:8443'] };
    for (const host of ['public.test', 'unknown.test', 'private.test:8443'])
      assert.equal(await routeOf(`https://${host}`, options), 'proxy.test:3128', host);
    for (const host of ['private.test', 'mixed.test', 'member.test', '10.0.0.1'])
      assert.match(await routeOf(`https://${host}`, options), /^--allow/, host);
    assert.equal(await routeOf('https://metadata.test', options), 'metadata service');
  });

  test("the build proxy bypasses the operator's proxy for hosts in NO_PROXY", () => {
    const noProxy = '.a.test, b.test:8080,10.0.0.0/8 *.c.test|172.16.*,::1';
    const settings = { http: 'plain.test:1', https: 'socks5h://secure.test', noProxy };
    const proxyOf = (url: string) => upstreamFor(settings, new URL(url))?.hostname;
    for (const host of ['a.test', 'x.a.test', 'b.test:8080', '10.1.2.3', 'x.c.test', '172.16.0.1', '[::1]'])
      assert.equal(proxyOf(`http://${host}`), undefined, host);
    assert.deepEqual(['http://xa.test', 'https://b.test'].map(proxyOf), ['plain.test', 'secure.test']);
    assert.equal(upstreamFor({ ...settings, noProxy: '*' }, new URL('http://x.test')), null);
    assert.throws(() => upstreamFor({ ...settings, http: 'ftp://x.test' }, new URL('http://y.test')));
  });
});
