/** Stages from the command line, with real builds. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { get } from 'node:http';
import { join } from 'node:path';
import { test } from 'node:test';
import { RUN_AS, TestCluster } from '../../support/daemon-process.ts';
import { startWatch } from '../../support/deploy-watch.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { requestUrl } from '../../support/lambda/url-request.ts';

/** Each build has a random stamp. It embeds BACKEND, and reports the secrets that it got. */
const BUILD = `const { BACKEND, TOKEN, KEY } = process.env;
const built = { stamp: Math.random(), BACKEND, secrets: [TOKEN && 'TOKEN', KEY && 'KEY'].filter(Boolean) };
require('fs').writeFileSync('built.json', JSON.stringify(built));`;
const SERVER = `require('http').createServer((request, response) => {
  if (request.url === '/stream') return response.write('open');
  response.end(JSON.stringify({ ...require('./built.json'), KEY: process.env.KEY, LABEL: process.env.LABEL }));
}).listen(process.env.PORT);`;

const fileOf = (staging: object) =>
  JSON.stringify({
    name: 'shop',
    functions: {
      web: {
        path: 'web',
        build: 'node build.js',
        serve: 'node server.js',
        url: 'public',
        max_instances: 1,
        use_secrets: ['KEY', 'TOKEN'],
        build_secrets: ['TOKEN'],
        environment: { BACKEND: 'https://backend.example', LABEL: 'the label of production' },
      },
    },
    stages: { staging: { environment: { LABEL: 'the label of staging', ...staging } } },
  });

const skip = RUN_AS.length > 0 && 'builds do not run as root';

test('stages', { skip }, async (t) => {
  await using cluster = await TestCluster.of(1, ['--function-urls', '127.0.0.1:0']);
  const node = await cluster.master();
  using user = new FunctionUser(node);
  const urlOf = (host: string) => `http://${host}${node.functionUrls?.split('*')[1]}`;
  const pageOf = async (host: string) => (await requestUrl(urlOf(host))).json();
  const refusal = async (...words: string[]) => {
    const { exitCode, stderr } = await user.run(...words);
    assert.notEqual(exitCode, 0);
    return stderr.replace(/\s+/g, ' ');
  };
  user.write({
    'shop/fsched.json': fileOf({}),
    'shop/web/build.js': BUILD,
    'shop/web/server.js': SERVER,
    'live.env': '\ufeffKEY=live\r\nTOKEN="the token of production"\r\n',
    'staging.env': 'KEY=staging\nTOKEN=the token of staging\n',
  });
  const git = (...words: string[]) =>
    execFileSync('git', ['-c', 'user.name=test', '-c', 'user.email=test@example.org', ...words], {
      cwd: join(user.directory, 'shop'),
      encoding: 'utf8',
    });
  git('init', '-q');
  git('add', '.');
  git('commit', '-qm', 'first');

  await t.test('a promotion takes the build and the commit, whatever the local files are now', async () => {
    assert.match(await refusal('deploy', 'shop', '--from', 'staging'), /no release in staging/);
    await user.ok('secret', 'import', 'staging.env', '--stage', 'staging');
    await user.ok('deploy', 'shop', '--stage', 'staging');
    const tested = await pageOf('web.default.staging');
    assert.partialDeepStrictEqual(tested, { KEY: 'staging', LABEL: 'the label of staging' });
    assert.deepEqual(tested.secrets, ['TOKEN']);
    assert.match(await refusal('deploy', 'shop', '--from', 'staging'), /not set: KEY, TOKEN/);
    await user.ok('secret', 'import', 'live.env');
    user.write({ 'shop/web/server.js': 'broken' });
    await user.ok('deploy', 'shop', '--from', 'staging');
    user.write({ 'shop/web/server.js': SERVER });
    assert.deepEqual(await pageOf('web'), { ...tested, KEY: 'live', LABEL: 'the label of production' });
    const { releases } = await user.json('project', 'show', 'shop');
    assert.equal(releases[0].commit, git('rev-parse', 'HEAD').trim());
  });

  await t.test('a build with a value of its stage is not promoted', async () => {
    const before = await pageOf('web');
    for (const variables of [{ BACKEND: 'https://staging.example' }, { VITE_X: '1' }]) {
      user.write({ 'shop/fsched.json': fileOf(variables) });
      await user.ok('deploy', 'shop', '--stage', 'staging');
      const [name] = Object.keys(variables);
      assert.match(
        await refusal('deploy', 'shop', '--from', 'staging'),
        new RegExp(`embedded ${name}, whose`),
      );
    }
    assert.match(
      await refusal('deploy', 'shop', '--from', 'staging', '--build', 'true'),
      /build commands .* differ/,
    );
    assert.deepEqual(await pageOf('web'), before);
    const { releases } = await user.json('project', 'show', 'shop', '--stage', 'staging');
    assert.match(releases[0].commit, /-dirty$/);
  });

  await t.test(
    'a promotion needs a stage that runs its release, built with its current secrets',
    async () => {
      const promote = ['deploy', 'shop', '--from', 'staging'];
      const again = async () => {
        await user.ok('deploy', 'shop', '--stage', 'staging');
        await user.ok(...promote);
        assert.equal((await pageOf('web')).stamp, (await pageOf('web.default.staging')).stamp);
      };
      user.write({ 'shop/fsched.json': fileOf({}), next: 'the next token of staging' });
      await again();
      await user.ok('secret', 'set', 'TOKEN=next', '--stage', 'staging');
      assert.match(await refusal(...promote), /secret of its build has been set again/);
      await again();
      await user.ok('update', 'web', '--stage', 'staging', '--concurrency', '7');
      assert.match(await refusal(...promote), /staging does not run web as of its release/);
      await again();
    },
  );

  await t.test("a function's own file opens no URL against a stage's null, or in a promotion", async () => {
    user.write({
      'own/fsched.json': '{"functions": {"own": {"path": "a"}}, "stages": {"qa": {"url": null}}}',
      'own/a/fsched.json': '{"url": "public"}',
      'own/a/index.js': 'exports.handler = async () => 1',
    });
    assert.match(await refusal('deploy', 'own', '--stage', 'qa'), /url cannot be removed/);
    await user.ok('deploy', 'own', '--stage', 'staging');
    user.write({ 'own/a/fsched.json': '{"url": "token"}' });
    await user.ok('deploy', 'own');
    assert.match(await refusal('deploy', 'own', '--from', 'staging'), /would make the URL of own public/);
    assert.equal((await requestUrl(urlOf('own'))).status, 401);
    await user.ok('deploy', 'own', '--from', 'staging', '--url', 'public');
  });

  await t.test('a promotion replaces packages that were installed from the same lock', async () => {
    const postinstall = 'node -p "Math.random()" > stamp.json';
    user.write({
      'package/package.json': JSON.stringify({ name: 'dep', version: '1.0.0', scripts: { postinstall } }),
      'packed/fsched.json': '{"functions": {"packed": {"path": "a"}}}',
      'packed/a/package.json': '{"dependencies": {"dep": "file:dep.tgz"}}',
      'packed/a/index.js': 'exports.handler = async () => require("dep/stamp.json")',
    });
    execFileSync('tar', ['czf', 'packed/a/dep.tgz', 'package'], { cwd: user.directory });
    const stampOf = (stage: string) => user.ok('invoke', 'packed', '--stage', stage);
    for (const stage of ['production', 'staging']) await user.ok('deploy', 'packed', '--stage', stage);
    assert.notEqual(await stampOf('production'), await stampOf('staging'));
    for (const _ of [1, 2]) assert.match(await user.ok('deploy', 'packed', '--from', 'staging'), /packed@2/);
    assert.equal(await stampOf('production'), await stampOf('staging'));
  });

  await t.test('a template of a .env file replaces no secret', async () => {
    user.write({ 'example.env': 'KEY=\n' });
    assert.match(await refusal('secret', 'import', 'example.env'), /KEY is empty; nothing was stored/);
  });

  await t.test(
    'an open stream neither ends in a rotation, nor keeps the only instance from being replaced',
    async () => {
      const { host, port } = new URL(urlOf('web'));
      const [stream] = await once(get({ port, path: '/stream', headers: { host } }), 'response');
      user.write({ key: 'rotated\n' });
      await user.ok('secret', 'set', 'KEY=key');
      await eventually('the new value', async () => (await pageOf('web')).KEY === 'rotated');
      assert.equal(stream.destroyed, false);
      stream.destroy();
    },
  );

  await t.test("a token for previews gets a preview's settings, and cannot pass for production", async () => {
    user.write({ token: await user.ok('token', 'create', '--scope', 'deploy', '--stage', 'preview') });
    execFileSync('chmod', ['600', join(user.directory, 'token')]);
    const ci = ['--api-token-file', 'token'];
    const branch = ['--stage', 'preview/Fix/Größe #1', ...ci];
    await user.ok('secret', 'import', 'staging.env', '--stage', 'preview', ...ci);
    const { functions } = await user.json('deploy', 'shop', ...branch);
    assert.equal((await requestUrl(functions[0].function_url)).json().KEY, 'staging');
    assert.match(
      await refusal('deploy', 'shop', '--stage', 'production', ...ci),
      /restricted to tenant default.preview/,
    );
    assert.match(await refusal('deploy', 'shop', ...branch, '--from', 'production'), /restricted/);
    assert.match(await refusal('stage', 'delete', 'staging'), /nothing was deleted/);
    assert.match(await user.ok('stage', 'list'), /preview\/Fix\/Größe #1/);
    await user.ok('stage', 'delete', 'preview/Fix/Größe #1', ...ci);
    assert.equal((await requestUrl(functions[0].function_url)).status, 404);
  });

  await t.test('--watch deploys a project again when the code of one function changes', async () => {
    user.write({
      'dev/fsched.json': '{"functions": {"a": {"path": "a"}, "b": {"path": "b"}}}',
      'dev/a/index.js': 'exports.handler = async () => 1',
      'dev/b/index.js': 'exports.handler = async () => 2',
    });
    await using watch = startWatch(user, 'dev');
    await eventually('the first deploy', () => watch.output.stderr.includes('watching'));
    watch.save('dev/b/index.js', 'exports.handler = async () => (');
    await eventually('the failure', () => watch.output.stderr.includes('nothing was deployed because of b'));
    watch.save('dev/b/index.js', 'exports.handler = async () => console.log("saved")');
    await eventually('the second deploy', () => watch.output.stdout.includes('a@1\nb@2'));
    await user.ok('invoke', 'b');
    await eventually('its log', () => /saved/.test(watch.output.stdout + watch.output.stderr));
  });
});
