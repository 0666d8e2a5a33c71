/** Runs every recipe for an API token that the manual and the help contain, on a real daemon. */
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { ROOT } from '../../../site/navigation.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { signedHeaders } from '../../support/lambda/sign.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';

const PAGES = ['README.md', 'docs/**/*.md', 'examples/**/README.md', 'test/system/long/cli/help.txt'];

/** The flags of each recipe. A recipe with the placeholder TENANT or NAME gets the default tenant. */
const recipes = globSync(PAGES, { cwd: ROOT }).flatMap((page) =>
  [...readFileSync(join(ROOT, page), 'utf8').matchAll(/fsched token create((?: +(?:--)?\w[\w.-]*)+)/g)]
    .map(([, flags = '']) => flags.trim().replace(/TENANT|NAME/, 'default'))
    .filter((flags) => flags.startsWith('--') && !flags.includes('--join'))
    .map((flags) => ({ page, flags })),
);

test('the documented tokens', async (t) => {
  await using cluster = await TestCluster.of(1);
  const node = cluster.first;
  using user = new FunctionUser(node);
  const operator = new TenantCaller(node);
  user.write({ 'hello.py': 'def handler(event): return "hello"' });
  for (const tenant of ['acme', 'acme.web', 'other']) await operator.ok('PUT', `/tenants/${tenant}`, {});
  for (const tenant of ['default', 'acme', 'acme.web'])
    await user.ok('deploy', 'hello.py', '--tenant', tenant);
  await user.ok('deploy', 'hello.py', '--stage', 'preview');
  const foreign = await user.json('deploy', 'hello.py', '--tenant', 'other');
  assert.ok(recipes.some(({ page }) => page === 'docs/secure/authentication.md'));

  for (const { page, flags } of recipes)
    await t.test(`${page}: ${flags}`, async () => {
      const made = await user.json('token', 'create', ...flags.split(/ +/));
      const own = new TenantCaller(node, { token: made.token });
      const abroad = new TenantCaller(node, { token: made.token, actsFor: 'other' });
      const update = await abroad.request('PATCH', '/functions/hello', { environment: { A: 'b' } });
      assert.equal(update.status, 403);
      if (made.scope === 'read')
        return assert.equal((await node.fetch('/metrics', { headers: own.headers })).status, 200);
      if (made.scope === 'invoke') {
        const [name = 'hello'] = made.calls ?? [];
        await user.ok('deploy', 'hello.py', '--name', name, '--tenant', made.tenant);
        assert.equal((await own.request('GET', `/functions/${name}`)).status, 403);
        return assert.equal(await own.ok('POST', `/functions/${name}/invoke`, {}), 'hello');
      }
      assert.equal((await own.request('GET', `/tasks/${foreign.task_id}`)).status, 404);
      assert.equal(await own.ok('POST', '/functions/hello/invoke', {}), 'hello');
      if (made.aws_access_key_id === undefined) return;
      const key = { id: made.aws_access_key_id, secret: made.aws_secret_access_key };
      const url = '/2015-03-31/functions/hello/invocations';
      const call = { method: 'POST', body: '{}' };
      const headers = signedHeaders(key, { ...call, url, headers: { host: new URL(node.rest).host } });
      assert.equal((await fetch(node.rest + url, { ...call, headers })).status, 200);
    });

  await t.test('the remedy for a missing scope stays within the tenant of the token', async () => {
    const { token } = await user.json('token', 'create', '--of', 'other', '--scope', 'read');
    const { json } = await new TenantCaller(node, { token }).request('POST', '/functions/hello/invoke', {});
    const [, flags = ''] = /fsched token create ([^)]*)\)/.exec(json.message) ?? [];
    const made = await user.json('token', 'create', ...flags.split(' '));
    assert.partialDeepStrictEqual(made, { tenant: 'other', scope: 'invoke' });
  });
});
