import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { CertificateView } from '../../../../../node/master/certificates/schedule.ts';
import { startDomains } from './domain-harness.ts';

const viewOf = (name: string, tenant: string, kind: CertificateView['kind'] = 'domain'): CertificateView => ({
  name,
  tenant,
  kind,
  state: 'pending',
  expiresAtMs: null,
  error: null,
  retryAtMs: null,
});

test("a tenant sees only its own certificates and its sub-tenants'", async () => {
  await using rest = await startDomains();
  const tenants = ['acme', 'acme-labs', 'acme.web', 'default'];
  rest.backend.certificates = () => tenants.map((tenant) => viewOf(`${tenant}.test`, tenant));
  const listed = async (headers = {}) => {
    const { json } = await rest.call('GET', '/domains', undefined, headers);
    return (json.certificates as CertificateView[]).map(({ tenant }) => tenant);
  };
  assert.deepEqual(await listed(), tenants);
  rest.backend.bound = 'acme';
  assert.deepEqual(await listed(rest.backend.addToken('a'.repeat(32), 'admin')), ['acme', 'acme.web']);
});

test("a master without --https knows from the certificates of other nodes' HTTPS and API name", async () => {
  await using rest = await startDomains();
  rest.grant('*.test');
  rest.deploy('web', { url: 'public' });
  const put = (name: string) => rest.call('PUT', `/domains/${name}`, { target: 'web' });
  assert.equal((await put('a.test')).json.https, undefined);
  rest.backend.certificates = () => [viewOf('api.test', 'default', 'api'), viewOf('a.test', 'default')];
  assert.equal((await put('a.test')).json.https, true);
  assert.equal((await put('api.test')).status, 409);
});
