/** Fetch handlers on a real daemon. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { ASSET_PROJECTS, checkAssetCases } from '../../support/asset-cases.ts';
import { eventually } from '../../support/eventually.ts';
import { FakeNode } from '../../support/fake-node.ts';
import { checkFetchCases, WORKER } from '../../support/fetch-cases.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { getPath } from '../../support/get-path.ts';
import { requestUrl } from '../../support/lambda/url-request.ts';
import { sharedCluster } from '../../support/shared-cluster.ts';

const oneNode = sharedCluster(1, ['--function-urls', '127.0.0.1:0', '--allow-network']);

async function newUser(files: Record<string, string>) {
  const user = new FunctionUser((await oneNode()).first);
  user.write(files);
  return user;
}

const publish = (user: FunctionUser, path: string, ...flags: string[]) =>
  user.json('deploy', path, '--url', 'public', ...flags);

describe('Fetch handlers', { concurrency: 3 }, () => {
  test('a Worker responds as on workerd', { concurrency: 1 }, async (t) => {
    using user = await newUser({ 'same.js': WORKER });
    await checkFetchCases(t, (await publish(user, 'same.js', '--network')).function_url, 'fsched');
    assert.match(await user.ok('logs', '--function', 'same'), /a secret\n.*same\.js/);
  });

  for (const [name, files] of Object.entries(ASSET_PROJECTS))
    test(`assets have one address, as on workerd, with the Worker ${name}`, async () => {
      using user = await newUser(
        Object.fromEntries(Object.entries(files).map(([path, text]) => [`${name}/${path}`, text])),
      );
      await checkAssetCases((await publish(user, name)).function_url, 'fsched');
    });

  test("no visitor can run a Netlify site's only function if it is a job, also after a deploy as a handler", async () => {
    using user = await newUser({
      'purge/public/index.html': 'home',
      'purge/netlify.toml': '[build]\npublish = "public"\n[functions."purge"]\nschedule = "@daily"',
      'purge/netlify/functions/purge.js': 'exports.handler = async () => ({ statusCode: 200, body: "ran" });',
    });
    const { function_url: url } = await publish(
      user,
      'purge',
      '--handler',
      'netlify/functions/purge.handler',
    );
    assert.equal((await getPath(url, '/')).text, 'ran');
    await publish(user, 'purge');
    assert.equal((await getPath(url, '/')).text, 'home');
    assert.equal((await getPath(url, '/.netlify/functions/purge')).status, 404);
  });

  test('a build makes a module and a directory, and no version goes live without its scripts', async () => {
    using user = await newUser({
      'ssr/build.sh':
        'mkdir -p dist/server dist/client && cp server.mjs dist/server && echo script > dist/client/app.js',
      'ssr/server.mjs': `export default { fetch: ({ url }) => new URL(url).pathname === '/'
        ? new Response('<script src="/app.js"></script>', { headers: { 'content-type': 'text/html' } })
        : new Response('missing', { status: 404 }) }`,
      'ssr/other/a.txt': 'a',
    });
    const module = ['--build', 'sh build.sh', '--fetch', 'dist/server/server.mjs'];
    await assert.rejects(publish(user, 'ssr', ...module, '--static', 'other'), /lacks 1 of its 1 scripts/);
    await assert.rejects(publish(user, 'ssr', ...module, '--static', 'dist'), /visitors could download/);
    // A site's build has stored only its directory, so it must not be reused.
    const { function_url: url } = await publish(
      user,
      'ssr',
      ...module.slice(0, 2),
      '--static',
      'dist/client',
    );
    const assertServes = async (step: string) => {
      assert.match((await getPath(url, '/')).text, /<script/, step);
      assert.equal((await getPath(url, '/app.js')).text, 'script\n', step);
      assert.equal((await getPath(url, '/server/server.mjs')).text, 'missing', step);
    };
    await publish(user, 'ssr', ...module, '--static', 'dist/client');
    await assertServes('the deploy');
    await assert.rejects(user.json('update', 'ssr', '--static', 'other'), /lacks 1 of its 1 scripts/);
    await assert.rejects(user.json('update', 'ssr', '--static', 'dist'), /visitors could download/);
    await user.json('update', 'ssr', '--fetch', './dist/server/server.mjs');
    await assertServes('an update');
    await publish(user, 'ssr', '--env', 'A=1');
    await assertServes('a deploy without flags');
    await publish(user, 'ssr', '--static', 'other', '--keep-settings');
    assert.equal((await getPath(url, '/')).text, 'Not Found\n', 'a directory alone is a static site');
  });

  test('a module with a directory is uploaded whole, and may have a volume', async () => {
    using user = await newUser({
      'built/server.mjs': 'export default { fetch: () => new Response("rendered") }',
      'built/www/a.txt': 'a',
    });
    const flags = [
      '--fetch',
      'server.mjs',
      '--static',
      'www',
      '--volume',
      'data:/data',
      '--event-path',
      '/e',
    ];
    const { function_url: url } = await publish(user, 'built', ...flags);
    assert.equal((await getPath(url, '/')).text, 'rendered');
    assert.equal((await getPath(url, '/a.txt')).text, 'a');
  });

  test("a library cannot replace the standard's Response, and import() gives what a static import does", async () => {
    using user = await newUser({
      'lazy/greet.ts': 'export default (name: string) => "hello " + name',
      'lazy/index.ts': `Object.defineProperty(globalThis, 'Response', { value: class extends Response { lazy = true } });
        export default { fetch: async () => new Response((await import('./greet')).default(String('lazy' in new Response()))) }`,
    });
    assert.equal((await getPath((await publish(user, 'lazy')).function_url, '/')).text, 'hello false');
  });

  test("a Worker's configuration gives it variables, assets and a job", async () => {
    using user = await newUser({
      'worker/wrangler.jsonc': `{ // a comment
        "main": "src/index.ts", "vars": { "HOST": "shop", "LIST": [1], "MODE": "file" },
        "assets": { "directory": "./public/", "binding": "ASSETS" }, "triggers": { "crons": ["* * * * *"] }, }`,
      'worker/package.json': '{"scripts": {"start": "wrangler dev"}}',
      'worker/public/index.html': 'home',
      'worker/src/page.html': '<p>imported',
      'worker/src/index.ts': `import { env as shared } from 'cloudflare:workers';
        import page from './page.html';
        export default {
          async fetch(request: Request, { ASSETS, ...env }: any) {
            const asset = await (await ASSETS.fetch(new URL('/', request.url))).text();
            return Response.json({ env, asset, page, shared: shared.MODE, method: request.method });
          },
          scheduled: (controller: any) => console.log('tick', controller.cron, controller.scheduledTime % 60000),
        };`,
      key: 'k',
    });
    const flags = ['--env', 'MODE=flag', '--secret-env', 'KEY=key', '--secret', 'FILE=key'];
    const { function_url: url, warnings } = await publish(user, 'worker', ...flags);
    assert.match(warnings.join(), /fsched schedule add NAME FUNCTION --cron '\* \* \* \* \*'/);
    await user.ok('schedule', 'add', 'tick', 'worker', '--cron', '* * * * *');
    assert.equal((await getPath(url, '/')).text, 'home');
    assert.deepEqual(JSON.parse((await getPath(url, '/api')).text), {
      env: { HOST: 'shop', LIST: [1], MODE: 'flag', KEY: 'k', FILE: 'k' },
      asset: 'home',
      page: '<p>imported',
      shared: 'flag',
      method: 'GET',
    });
    const posing = { connection: 'x-forwarded-port', 'x-fsched-deadline-ms': '1' };
    const posed = await requestUrl(`${url}/api`, posing, '{"cron": "posed", "scheduledTime": 1}');
    assert.equal(posed.json().method, 'POST', "a visitor's request is no schedule");
    assert.notEqual((await requestUrl(url, {}, 'name=Ada')).status, 403, 'a form at / beside the schedule');
    const run = await eventually('a run', async () => (await user.json('schedule', 'show', 'tick')).last_run);
    assert.equal(await user.ok('logs', run.run_id), 'tick * * * * * 0');
  });

  test('waitUntil outlasts a deploy, but not the time limit', async () => {
    await using sink = await FakeNode.start({});
    using user = await newUser({
      'mail.js': `export default { fetch(request, env, context) {
        const ms = Number(new URL(request.url).pathname.slice(1));
        context.waitUntil(new Promise((go) => setTimeout(go, ms)).then(() => fetch(env.SINK + '/' + ms)));
        // The process is silent for a while, as it is when it computes or gets no CPU time.
        if (ms > 60_000) setTimeout(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 4000), 500);
        return new Response('queued');
      } }`,
    });
    const flags = ['--network', '--env', `SINK=${sink.url}`, '--time-limit', '45s', '--idle-timeout', '1s'];
    const { function_url: url } = await publish(user, 'mail.js', ...flags);
    for (const path of ['/36000', '/600000']) await getPath(url, path);
    await user.ok('update', 'mail', '--env', 'OTHER=1');
    await eventually('the mail', () => sink.seen.some(({ request }) => request === 'GET /36000'));
    const logs = () => user.ok('logs', '--function', 'mail');
    await eventually('the limit', async () =>
      /waitUntil has reached the time limit of 45 s/.test(await logs()),
    );
  });

  test("Netlify's and Vercel's sites are one deployment each", async () => {
    using user = await newUser({
      'netlify/public/index.html': 'home',
      'netlify/netlify/functions/hello.mts': 'export default async (_req: Request) => new Response("hello")',
      'vercel/public/index.html': 'home',
      'vercel/api/hello.ts': 'export default function handler(req: any, res: any) { res.json(req.query) }',
    });
    const ofNetlify = await publish(user, 'netlify');
    assert.deepEqual(ofNetlify.warnings, []);
    assert.equal((await getPath(ofNetlify.function_url, '/')).text, 'home');
    assert.equal((await getPath(ofNetlify.function_url, '/.netlify/functions/hello')).text, 'hello');
    const { function_url: url } = await publish(user, 'vercel');
    assert.equal((await getPath(url, '/api/hello?a=1')).text, '{"a":"1"}');

    user.write({ 'vercel/api/broken.js': 'import "missing"; export function GET() {}' });
    assert.match(await user.fails(1, 'deploy', 'vercel', '--keep-settings'), /Cannot find .* 'missing'/);
    user.write({
      'vercel/api/broken.js': 'export const GET = () => new Response("mended")',
      'vercel/vercel.json':
        '{"buildCommand": "mkdir out && echo built > out/index.html", "outputDirectory": "out"}',
    });
    await user.ok('deploy', 'vercel', '--keep-settings');
    await user.ok('update', 'vercel', '--memory', '256MiB');
    assert.equal((await getPath(url, '/')).text, 'built\n');
    assert.equal((await getPath(url, '/api/broken')).text, 'mended');
    await user.ok('rollback', 'vercel', '1');
    assert.equal((await getPath(url, '/')).text, 'home');
  });

  test("a Response keeps its status, also as a Lambda handler's result", async () => {
    using user = await newUser({
      'guard.mjs':
        "export default async () => new Response('no', { status: 401, headers: { 'set-cookie': 'a=1' } })",
    });
    for (const flags of [[], ['--handler', 'guard.default']]) {
      const { function_url: url, deployment } = await publish(user, 'guard.mjs', ...flags);
      assert.equal(deployment.handler.runtime, flags.length === 0 ? 'http' : 'node');
      const { status, text, headers } = await getPath(url, '/');
      assert.deepEqual(
        { status, text, cookies: headers['set-cookie'] },
        { status: 401, text: 'no', cookies: ['a=1'] },
      );
    }
  });

  test('events, workers and the largest plan work as for any server', async () => {
    const large = 'x'.repeat(95 * 1024);
    using user = await newUser({
      'full/wrangler.toml': `main = "index.js"\n[vars]\nLARGE = "${large}"`,
      'full/index.js':
        'export default { fetch: async (request, env) => Response.json([request.method === "POST" && await request.json(), env.LARGE.length]) }',
    });
    await user.ok(
      'deploy',
      'full',
      '--url',
      'token',
      '--process',
      'job=echo working; sleep 600',
      '--scale',
      'job=1',
    );
    for (const flags of [[], ['--durable']])
      assert.equal(await user.ok('invoke', 'full', '{"a": 1}', ...flags), `[{"a":1},${large.length}]`);
    await eventually('the worker', async () =>
      (await user.ok('logs', '--function', 'full')).includes('working'),
    );
  });
});
