import assert from 'node:assert/strict';
import { test } from 'node:test';
import { registerDomains } from '../../../cli/commands/domains.ts';
import { runCommand } from './run-command.ts';

const domain = { name: 'a.test', tenant: 'acme', target: 'shop', status: 'no_url', target_url: null };
const grant = { pattern: 'a.test', tenant: 'acme' };

test('the list of domains says how to add what is missing', async (t) => {
  const list = async (line: string, body: object) =>
    (await runCommand(t, registerDomains, line, { 'GET /domains': [200, body] })).stdout;
  assert.match(
    await list('domains', { domains: [domain], grants: [] }),
    /a.test +acme +shop +target has no URL\n\nno names are allowed/,
  );
  assert.match(
    await list('domains list', { domains: [], grants: [grant] }),
    /^no domains.*\n\nALLOWED.*\na.test +acme/,
  );
});

test('each change of a domain or a grant is one request, and forces nothing unless asked', async (t) => {
  const add = 'PUT /domains/a.test {"target":"shop"}';
  const withdrawn = { grant, removed_domains: ['a.test'] };
  for (const [line, request, answer, printed] of [
    ['add a.test shop', add, domain, /^a.test serves shop\n/],
    ['add a.test shop', add, { ...domain, target_url: 'u' }, /shop, with the access rules of u\n/],
    ['remove a.test', 'DELETE /domains/a.test', domain, /^a.test was removed/],
    ['allow a.test acme', 'PUT /domain-grants/a.test {"tenant":"acme"}', grant, /acme may use a.test/],
    ['withdraw a.test', 'DELETE /domain-grants/a.test?force=false', withdrawn, /was withdrawn/],
    ['withdraw a.test --force', 'DELETE /domain-grants/a.test?force=true', withdrawn, /\na.test was removed/],
  ] as const) {
    const route = request.replace(/(\?| \{).*/, '');
    const { sent, stdout } = await runCommand(t, registerDomains, `domains ${line}`, {
      [route]: [200, answer],
    });
    assert.deepEqual(sent, [request]);
    assert.match(stdout, printed);
  }
});

test('with HTTPS, add and list say whether a domain has a certificate, and why not', async (t) => {
  const certificate = { name: 'a.test', state: 'valid', expires_at: '2030-01-02T03:04:05Z', error: null };
  const failure = { state: 'failed', expires_at: null, error: 'no DNS', retry_at: '2029-01-02T03:04:05Z' };
  for (const [line, changes, printed] of [
    ['add a.test shop', {}, /https:..a.test has a certificate, valid until 2030-01-02/],
    [
      'list',
      { ...failure, ...certificate, error: 'no DNS' },
      /a.test +valid until 2030-01-02, not renewed\n\na.test: no DNS/,
    ],
  ] as const) {
    const certificates = [{ ...certificate, retry_at: null, ...changes }];
    const { stdout } = await runCommand(t, registerDomains, `domains ${line}`, {
      'PUT /domains/a.test': [200, { ...domain, https: true }],
      'GET /domains': [200, { domains: [domain], grants: [grant], certificates }],
    });
    assert.match(stdout, printed);
  }
  const adding = runCommand(t, registerDomains, 'domains add a.test shop', {
    'PUT /domains/a.test': [200, { ...domain, https: true }],
    'GET /domains': [200, { certificates: [{ ...certificate, ...failure }] }],
  });
  await assert.rejects(adding, {
    exitCode: 1,
    message: /was added, but HTTPS does not work yet: a.test: no DNS .next attempt: 2029-01-02 03:04 UTC/,
  });
});

test('a client that meets the redirect of port 80 is told to use HTTPS', async (t) => {
  await assert.rejects(runCommand(t, registerDomains, 'domains list', { 'GET /domains': [308, {}] }), {
    message: /redirects: use https:..127/,
  });
});
