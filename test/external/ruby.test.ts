/** A Sinatra application that Bundler builds on three nodes. The subtests build on each other. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { BUNDLE, type DaemonProcess, TestCluster } from '../support/daemon-process.ts';
import { eventually } from '../support/eventually.ts';
import { FunctionUser } from '../support/function-user.ts';
import { GemServer, NO_GEMS } from '../support/gem-server.ts';

const FILES = {
  'shop/Gemfile': "source 'https://gems.test'\ngem 'sinatra'\ngem 'webrick'\n",
  'shop/Procfile': 'web: bundle exec rackup -p $PORT\n',
  'shop/config.ru': `require 'json'
require 'sinatra'
post('/') { content_type :json; { n: 2 * JSON.parse(request.body.read)['n'], from: Gem.loaded_specs['sinatra'].base_dir[/.*bundle/] }.to_json }
run Sinatra::Application
`,
};
const ANSWER = { n: 42, from: '/var/task/vendor/bundle' };

const call = async (node: DaemonProcess, name = 'shop') =>
  (await node.post(`/functions/${name}/invoke`, { n: 21 })).json;

test('a Sinatra application is built with Bundler', { skip: NO_GEMS }, async (t) => {
  using gems = await GemServer.start();
  // The daemons inherit this setting.
  process.env.BUNDLE_MIRROR__ALL = gems.url;
  await using cluster = await TestCluster.of(3);
  using user = new FunctionUser(cluster.first);
  user.write(FILES);

  await t.test("the gems come from the operator's mirror, and are part of the version", async () => {
    await user.ok('deploy', 'shop', '--build', 'bundle install', '--max-instances', '1');
    assert.ok(gems.requests.some((path) => path.startsWith('/gems/sinatra-')));
    for (const node of cluster.nodes) assert.deepEqual(await call(node), ANSWER);
  });

  await t.test(
    "an offline build takes its gems from vendor/cache, and not from the node's Ruby",
    async () => {
      const before = gems.requests.length;
      const deploy = ['deploy', 'shop', '--name', 'offline', '--build', 'bundle install --local'];
      assert.match(await user.fails(1, ...deploy), /Could not find gem 'sinatra'/);
      cpSync(gems.gems, join(user.directory, 'shop/vendor/cache'), { recursive: true });
      await user.ok(...deploy);
      assert.deepEqual(await call(cluster.first, 'offline'), ANSWER);
      assert.equal(gems.requests.length, before);
    },
  );

  await t.test('a restored cluster runs the built code, and can build its source again', async () => {
    assert.partialDeepStrictEqual(await user.json('backup', 'all'), { missingFiles: 0 });
    await using restored = await TestCluster.create();
    const restore = ['restore', join(user.directory, 'all'), '--data-dir', restored.nextDataDir];
    await promisify(execFile)(process.execPath, [BUNDLE, ...restore]);
    const before = gems.requests.length;
    using owner = new FunctionUser(await restored.add());
    await restored.master();
    await eventually('the restored function', async () => (await call(owner.node)).n === ANSWER.n);
    assert.equal(gems.requests.length, before);
    assert.equal(await owner.ok('update', 'shop', '--build', 'bundle install && touch rebuilt'), 'shop@2');
    assert.equal(await owner.ok('exec', 'shop', '--', 'ls', 'rebuilt'), 'rebuilt');
  });

  await t.test('another node serves the built code when the serving node is killed', async () => {
    const before = gems.requests.length;
    assert.deepEqual(await call(cluster.first), ANSWER);
    const { instances } = await user.json('instances');
    const own = instances.find((each: { function_name: string }) => each.function_name === 'shop');
    const serving =
      cluster.nodes.find(({ name }) => name === own?.node) ?? assert.fail(JSON.stringify(instances));
    await serving.kill('SIGKILL');
    for (const node of cluster.up) {
      await eventually('another instance', async () => (await call(node)).n === ANSWER.n);
      assert.deepEqual(await call(node), ANSWER);
    }
    assert.equal(gems.requests.length, before);
  });
});
