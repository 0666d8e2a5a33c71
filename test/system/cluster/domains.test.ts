/** Custom domains, from the command line to a handler. test/unit/node/api/rest/domains.slow.test.ts has the details. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { requestUrl } from '../../support/lambda/url-request.ts';

const HANDLER = `
def handler(event, context):
    body = event["requestContext"]["domainName"] + " " + context.function_version
    return {"statusCode": 200, "body": body, "cookies": ["a=1; Domain=example.com"]}
`;

async function visit(node: DaemonProcess, host: string) {
  const { status, bytes, headers } = await requestUrl(String(node.functionUrls).replace(/\*[^:]+/, host));
  const checked = (await fetch(`${node.rest}/tls-check?domain=${host}`)).status;
  return status === 200 ? [checked, String(bytes), headers['set-cookie']?.[0]] : [checked, status];
}

test('a custom domain is served by every node, and survives a backup', async (t) => {
  await using cluster = await TestCluster.of(1, ['--function-urls', '127.0.0.1:0']);
  const master = cluster.first;
  const other = await cluster.join([
    '--function-domain',
    'fn.example.com',
    '--allowed-host',
    'api.example.com',
  ]);
  using user = new FunctionUser(other);
  user.write({ 'web.py': HANDLER });
  await user.ok('deploy', 'web.py', '--url', 'public');

  await t.test('without tenants, an admin needs no grant', async () => {
    await user.ok('domains', 'add', 'first.example.org', 'web');
    assert.equal((await visit(other, 'first.example.org'))[1], 'first.example.org 1');
  });

  await t.test('with tenants, a domain needs a grant, and is served as soon as it is added', async () => {
    await user.ok('tenants', 'set', 'acme');
    assert.match(await user.fails(5, 'domains', 'add', 'shop.example.com', 'web'), /fsched domains\s+allow/);
    await user.ok('domains', 'allow', '*.example.com', 'default');
    await user.ok('domains', 'add', 'Shop.Example.com.', 'web');
    assert.deepEqual(await visit(master, 'shop.example.com'), [
      200,
      'shop.example.com 1',
      'a=1; Domain=example.com',
    ]);
    // This node's function URLs are below example.com.
    assert.deepEqual(await visit(other, 'shop.example.com'), [200, 'shop.example.com 1', 'a=1']);
    assert.match(
      await user.ok('domains'),
      /shop\.example\.com +default +web +active\n[\s\S]+\*\.example\.com +default/,
    );
  });

  await t.test('a node does not serve a domain at its own names, which the master may not know', async () => {
    for (const name of ['api.example.com', 'x.fn.example.com']) {
      await user.ok('domains', 'add', name, 'web');
      assert.deepEqual([(await visit(master, name))[0], await visit(other, name)], [200, [404, 404]]);
    }
  });

  await t.test("a domain follows its target's access", async () => {
    await user.ok('alias', 'set', 'web@live', '1');
    await user.ok('domains', 'add', 'live.example.com', 'web@live');
    await user.ok('deploy', 'web.py', '--url', 'token');
    assert.deepEqual(await visit(other, 'shop.example.com'), [200, 401]);
    assert.equal((await visit(other, 'live.example.com'))[1], 'live.example.com 1');
  });

  await t.test('a restored backup serves the domains', async () => {
    await user.ok('backup', 'saved');
    await user.ok('restore', 'saved', '--data-dir', cluster.nextDataDir);
    const restored = await cluster.add();
    await eventually(
      'the restored domain',
      async () => (await visit(restored, 'live.example.com'))[1] === 'live.example.com 1',
    );
  });

  await t.test('a removed domain and the domains of a withdrawn grant are no longer served', async () => {
    await user.ok('domains', 'remove', 'shop.example.com');
    assert.deepEqual(await visit(other, 'shop.example.com'), [404, 404]);
    assert.match(await user.fails(5, 'domains', 'withdraw', '*.example.com'), /--force/);
    assert.match(
      await user.ok('domains', 'withdraw', '*.example.com', '--force'),
      /live\.example\.com was removed/,
    );
    assert.deepEqual(await visit(other, 'live.example.com'), [404, 404]);
  });
});
