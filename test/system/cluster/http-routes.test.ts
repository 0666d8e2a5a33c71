/**
 * Route sets and URL settings, from the command line to a handler. http-routes.slow.test.ts has the details.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { requestUrl } from '../../support/lambda/url-request.ts';

const REST_API = `
def handler(event, context):
    return {"statusCode": 200, "body": " ".join([event["httpMethod"], event["path"], context.function_version])}
`;
const HTTP_API = 'def handler(event, context): return event["pathParameters"]';
const JSON_TYPE = { 'content-type': 'application/json' };

test('HTTP routes can be configured through a follower', async (t) => {
  await using cluster = await TestCluster.of(2, ['--function-urls', '127.0.0.1:0']);
  const node = await cluster.follower();
  using user = new FunctionUser(node);
  const route = { method: 'GET', access: 'public' };
  const routes = [
    { ...route, path: '/old/{proxy+}', function_name: 'old@1', payload: '1.0' },
    { ...route, path: '/items/{id}', function_name: 'items' },
    { method: 'ANY', path: '$default', function_name: 'items' },
  ];
  user.write({
    'old.py': REST_API,
    'items.py': HTTP_API,
    'routes.json': `\uFEFF${JSON.stringify({ routes })}`,
  });
  await user.ok('deploy', 'old.py');
  await user.ok('deploy', 'items.py');
  const cors = '{"allow_origins": ["*"]}';
  const old = await user.json(
    'deploy',
    'old.py',
    '--url',
    'public',
    '--url-payload',
    '1.0',
    '--url-cors',
    cors,
  );
  const shop = old.function_url.replace('//old.', '//shop.');

  await t.test('a function URL has a payload format and CORS settings', async () => {
    const { bytes, headers } = await requestUrl(`${old.function_url}/x`, { origin: 'https://example.com' });
    assert.deepEqual([String(bytes), headers['access-control-allow-origin']], ['GET /x 2', '*']);
    assert.deepEqual(old.settings.url_cors, { allow_origins: ['*'] });
  });

  await t.test(
    'HTTP routes serve requests as soon as they are set, and need a token by default',
    async () => {
      assert.match(
        await user.ok('routes', 'set', 'shop', 'routes.json'),
        /ANY +\$default +items +2\.0 +token/,
      );
      assert.equal(String((await requestUrl(`${shop}/old/a/b`)).bytes), 'GET /old/a/b 1');
      assert.deepEqual((await requestUrl(`${shop}/items/%C3%A9`)).json(), { id: 'é' });
      assert.equal((await requestUrl(`${shop}/other`)).status, 401);
    },
  );

  await t.test(
    'invalid routes and host names that are already in use are refused, and change nothing',
    async () => {
      const before = (await node.get('/routes')).json;
      const put = async (name: string, body: object) =>
        (
          await fetch(`${node.rest}/routes/${name}`, {
            method: 'PUT',
            body: JSON.stringify(body),
            headers: JSON_TYPE,
          })
        ).status;
      const first = (more: object) => ({ routes: [{ ...routes[0], ...more }] });
      assert.deepEqual(
        [
          await put('old', { routes }),
          await put('Shop', { routes }),
          await put('shop', { routes, cors: { origins: ['*'] } }),
          await put('shop', first({ path: '/a/' })),
          await put('shop', first({ function_name: 'old@9' })),
        ],
        [409, 400, 400, 400, 404],
      );
      const taken = await user.run('deploy', 'items.py', '--name', 'shop', '--url', 'public');
      assert.match(taken.stderr, /route set/);
      assert.equal((await node.get('/functions/shop')).status, 404);
      assert.deepEqual((await node.get('/routes')).json, before);
    },
  );

  await t.test('the listing of a route set is valid input for setting the routes again', async () => {
    const listed = await user.json('routes', 'list', 'shop');
    user.write({ 'copy.json': JSON.stringify(listed) });
    assert.deepEqual((await user.json('routes', 'set', 'copy', 'copy.json')).routes, listed.routes);
    assert.match(await user.ok('routes'), /^shop: http:[\s\S]+\ncopy: http:/);
  });

  await t.test('deleted routes respond with 404', async () => {
    await user.ok('routes', 'delete', 'shop');
    assert.equal((await requestUrl(`${shop}/items/1`)).status, 404);
  });
});
