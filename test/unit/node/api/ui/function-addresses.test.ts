import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  type AddressSources,
  addressesOf,
  domainUrl,
} from '../../../../../node/api/ui/function-addresses.ts';

type Domain = AddressSources['domains'][number];

const domain = (name: string, target: string, rest: Partial<Domain> = {}): Domain => ({
  name,
  target,
  tenant: 'default',
  status: 'active',
  target_url: 'http://any.localhost:8400',
  ...rest,
});
const routeSet = (name: string, callee: string, tenant = 'default'): AddressSources['routeSets'][number] => ({
  name,
  tenant,
  url: `http://${name}.localhost:8400`,
  routes: [{ method: 'GET', path: '/items', function_name: callee, payload: '2.0', access: 'public' }],
});
const bare: AddressSources = {
  task: { name: 'f', tenant: 'default' },
  aliases: [],
  routeSets: [],
  domains: [],
};

test('an active domain has the scheme and port of its target, and any other has no URL', () => {
  assert.equal(domainUrl(domain('a.org', 'f')), 'http://a.org:8400');
  assert.equal(domainUrl(domain('a.org', 'f', { target_url: 'https://f.apps.org' })), 'https://a.org');
  assert.equal(domainUrl(domain('a.org', 'f', { target_url: null })), null);
  assert.equal(domainUrl(domain('a.org', 'f', { https: true })), 'https://a.org');
  assert.equal(domainUrl(domain('a.org', 'f', { https: true, status: 'no_url' })), null);
  assert.equal(domainUrl(domain('a.org', 'f', { status: 'reserved' })), null);
});

test("a function's addresses are its domains, its URL, its aliases and its routes, within its tenant", () => {
  const addresses = addressesOf({
    task: { ...bare.task, settings: { url: 'token' }, function_url: 'http://f.localhost:8400' },
    aliases: [
      { reference: 'f@live', url: 'public', address: 'http://live--f.localhost:8400' },
      { reference: 'f@old', url: 'none', address: null },
      { reference: 'f@new', url: null, address: 'http://f--new.localhost:8400' },
      { reference: 'f@closed', url: null, address: null },
    ],
    routeSets: [routeSet('shop', 'f@live'), routeSet('blog', 'ff'), routeSet('theirs', 'f', 'red')],
    domains: [
      domain('a.org', 'f'),
      domain('b.org', 'routes:shop'),
      domain('c.org', 'f@old', { status: 'no_url', target_url: null }),
      domain('d.org', 'routes:blog'),
      domain('e.org', 'f', { tenant: 'red' }),
    ],
  });
  assert.deepEqual(
    addresses.map(({ name, url, note }) => [name, url, note]),
    [
      ['a.org', 'http://a.org:8400', 'needs a token'],
      ['b.org', 'http://b.org:8400', 'GET /items'],
      ['c.org', null, 'target has no URL'],
      ['f', 'http://f.localhost:8400', 'needs a token'],
      ['f@live', 'http://live--f.localhost:8400', 'public'],
      ['f@new', 'http://f--new.localhost:8400', "its version's access"],
      ['routes:shop', 'http://shop.localhost:8400', 'GET /items'],
    ],
  );
});

test("a URL from Lambda's API is an address too", () => {
  assert.deepEqual(addressesOf(bare), []);
  const task = { ...bare.task, configured_url: { address: 'http://f.localhost', access: 'public' } } as const;
  assert.deepEqual(addressesOf({ ...bare, task }), [
    { name: 'f', url: 'http://f.localhost', note: 'public' },
  ]);
});
