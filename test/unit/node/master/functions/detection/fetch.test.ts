import assert from 'node:assert/strict';
import { test } from 'node:test';
import { flagsOf } from '../../../../../../node/master/functions/detection/candidate.ts';
import { guessOf } from '../../../../../../node/master/functions/detection/explain.ts';
import { detectIn, inspectUpload } from '../../../../../support/detection.ts';
import { memoryFiles } from '../../../../../support/memory-files.ts';

const RESPONDS = "export default async () => new Response('no', { status: 401 })";
const NODE = 'export default function handler(req, res) { res.json({}) }';
const LAMBDA = 'exports.handler = async (event) => ({ statusCode: 200 })';
const WRANGLER = { 'wrangler.toml': 'name = "a"\nmain  =\t"src/index.js"' };

async function detected(files: Record<string, string>, config = {}) {
  const found = await detectIn(memoryFiles(files), config);
  return found.ok ? found.value : assert.fail(found.error);
}
const choiceOf = async (files: Record<string, string>, config = {}) =>
  flagsOf((await detected(files, config)).chosen ?? assert.fail());

test('a module that takes requests is a Fetch handler', async () => {
  for (const code of [
    RESPONDS,
    NODE,
    'export default { async fetch(request, env) {} } satisfies ExportedHandler<Env>',
    'const worker = { fetch: (request) => a(request) }; export default worker',
    'module.exports = { fetch }',
    'export default { async scheduled(event, env) {} }',
    'export default class extends WorkerEntrypoint { async fetch(request) {} }',
    "const app = new Hono<{ Bindings: A }>(); app.get('/', a); export default app",
    'const app = express(); module.exports = app',
    "import app from './app'; export default app.fetch",
    'export default createYoga({ schema })',
    'const router=AutoRouter(); export default {...router}',
    'export async function POST(request) {}',
    'export default (req: Request, context: Context) => respond(req)',
    'export default async function (request) { return respond(await request.json()) }',
    'export const handler = async (request) => { return Response.json({}) }',
    'module.exports = (req, res) => stream().pipe(res)',
    'module.exports=(q,r)=>r.send("x")',
  ])
    assert.equal(await choiceOf({ 'a.ts': code }), '--fetch a.ts', code);
  assert.equal(await choiceOf({ 'src/index.js': RESPONDS, 'src/b.js': '' }), '--fetch src/index.js');
  assert.equal(
    await choiceOf({ 'b.js': '', 'c.js': RESPONDS, 'package.json': '{"main": "./c.js"}' }),
    '--fetch c.js',
  );
});

test('what works as a Lambda handler stays one', async () => {
  for (const code of [
    'export default async () => ({ a: 1 })',
    'export default async (event) => { return new Response(event.body) }',
    'export default async (request) => fetch(new URL(request.url))',
    'export default async () => { const text = await new Response(stream).text(); return text }',
    "import Response from './response.js'; export default async (req) => { return new Response(200, req) }",
    'class Response {}; export const handler = () => new Response()',
    'interface Request { a: string }; export default (req: Request) => req.a',
    'export default (req) => { if (a) return new Response(); return { statusCode: 200 } }',
    'export default (req, res) => res.succeed(req)',
    'const app = express(); app.get("/", (req, res) => res.send()); export default serverless(app)',
    'const app = new Hono(); export const handler = handle(app); export default app',
    'module.exports = { fetch, handler }',
    'export default async (req) => Response.json({ a: req.rawPath }).json()',
    'export default (e, c) => clients.forEach((c) => c.send(e))',
    'export default (e, c) => sockets.c.send(c.functionName)',
    'export const handler = (e, out) => out.end(); export default awslambda.streamifyResponse(handler)',
  ])
    assert.match(await choiceOf({ 'a.ts': code }), /^--handler /, code);
  assert.equal(await choiceOf({ 'a.ts': RESPONDS }, { handler: 'a.default' }), '--handler a.default');
  assert.equal(await choiceOf({ 'a.js': LAMBDA }, { fetch: 'a.js' }), '--fetch a.js');
});

test("a platform's project is one deployment", async () => {
  const page = { 'public/index.html': '' };
  const wrapped = 'const handler = (a, b) => b.end(); export default withCors(handler)';
  const dev = { 'package.json': '{"scripts": {"start": "wrangler dev"}}' };
  const worker = 'export default { fetch() {}, async queue(event) {} }';
  assert.equal(await choiceOf({ ...WRANGLER, ...dev, 'src/index.js': worker }), '--fetch wrangler.toml');
  assert.equal(await choiceOf({ ...page, 'api/hello.ts': NODE }), '--fetch api');
  assert.equal(
    await choiceOf({ 'index.html': '', 'api/h.js': 'module.exports=(q,r)=>r.send("x")' }),
    '--fetch api',
  );
  assert.equal(await choiceOf({ 'vercel.json': '{}', 'api/index.js': wrapped }), '--fetch api');
  assert.equal(await choiceOf({ ...page, 'netlify/functions/a.mts': RESPONDS }), '--fetch netlify/functions');
  const two = {
    'f/a.js': LAMBDA,
    'f/b.js': LAMBDA,
    'netlify.toml': '[build]\nfunctions = "./f/"\ncommand = "make"',
  };
  assert.equal(await choiceOf(two), '--build make --fetch netlify.toml');
  assert.equal((await detected(two, { fetch: 'netlify.toml' })).config.build, 'make');
  assert.equal((await detected(two, { fetch: 'netlify.toml', build: 'own' })).config.build, 'own');
});

test('whatever started before still does, and the unused functions are named', async () => {
  const api = { 'api/hello.js': NODE, 'vercel.json': '{}' };
  const server = await detected({ ...api, 'package.json': '{"scripts": {"start": "node a"}}' });
  assert.equal(server.config.serve, 'npm start');
  assert.match(server.warnings.join(), /api is not used.* add --fetch api/);
  const svelte = await detectIn(
    memoryFiles({ ...api, 'package.json': '{"dependencies": {"@sveltejs/adapter-vercel": "5"}}' }),
  );
  assert.match(svelte.ok ? '' : svelte.error, /adapter-vercel builds no server.*--fetch api/s);
  const image = await detectIn(memoryFiles({ 'index.js': 'export default { fetch }', Dockerfile: '' }));
  assert.match(image.ok ? '' : image.error, /--dockerfile Dockerfile.*--fetch index\.js/s);
  assert.equal(
    await choiceOf({ 'index.html': '', 'wrangler.toml': '[assets]\ndirectory = "."' }),
    '--fetch wrangler.toml',
  );
});

test("only a project's front page is requested, and not a single function", async () => {
  const isRequested = async (files: Record<string, string>, config = {}) => {
    const { candidates, chosen } = await detected(files, config);
    return guessOf(candidates, chosen) !== undefined;
  };
  assert.equal(await isRequested({ 'a.js': RESPONDS }), false);
  assert.equal(await isRequested({ 'api/a.js': NODE }), true);
  const app = { 'a.js': 'const app = express(); module.exports = app', Procfile: 'web: node www' };
  assert.equal(await isRequested(app, { fetch: 'a.js' }), true, 'an application that is also a server');
});

test('Fetch handlers are a server with Node, and exclude other starts', async () => {
  const inspect = (config: object) => inspectUpload(memoryFiles({ 'a.js': RESPONDS }), 'a.js', config);
  const found = await inspect({ event_path: '/events' });
  assert.ok(found.ok);
  const { runtime, language, eventPath } = found.value.handler ?? {};
  assert.deepEqual(
    { runtime, language, eventPath },
    { runtime: 'http', language: 'node', eventPath: '/events' },
  );
  assert.equal(found.value.fields.settings?.scaling?.concurrency, 80);
  for (const config of [{ static_fallback: 'a' }, { serve: 'a' }, { port: 80 }]) {
    const refused = await inspect({ fetch: 'a.js', ...config });
    assert.match(refused.ok ? '' : refused.error, /^Fetch handlers cannot be combined/);
  }
});

test('a doubtful function gets events, and the flag is named', async () => {
  const warningsOf = async (code: string) => (await detected({ 'a.mjs': code })).warnings.join();
  assert.match(await warningsOf('export default (req) => json(req.method)'), /gets events.*--fetch a\.mjs/);
  assert.equal(await warningsOf('export default (event) => json(event.method)'), '');
});

test('an edge function is not taken for the whole site', async () => {
  const files = { 'index.html': '', 'netlify.toml': '', 'netlify/edge-functions/auth.js': RESPONDS };
  assert.equal(await choiceOf(files), '--fetch netlify.toml');
});

test("a site's middleware is no handler of either kind", async () => {
  const middleware =
    'export default function middleware(request: Request) { if (old) return Response.redirect(a) }';
  const found = await detectIn(memoryFiles({ 'index.html': '', 'middleware.ts': middleware }), {});
  assert.notEqual(found.ok && found.value.chosen?.source, 'middleware.ts');
  assert.doesNotMatch(JSON.stringify(found), /--fetch/);
  assert.equal(await choiceOf({ 'middleware.ts': middleware }), '--fetch middleware.ts');
});

test('a module with both kinds of handler says which is used', async () => {
  const { warnings } = await detected({
    'a.js': 'export default { fetch }; export const handler = (event) => 1',
  });
  assert.match(warnings.join(), /the Fetch handler in a\.js is not used, because its Lambda handler/);
});

test("a platform's own directory decides, although its only function looks like Lambda's", async () => {
  const both = `export default { fetch() {} }; export const handler = (event) => 1`;
  for (const [expected, files] of [
    ['netlify/functions', { 'netlify/functions/a.js': LAMBDA }],
    ['netlify.toml', { 'netlify.toml': '[functions]\ndirectory = "jobs"', 'jobs/a.js': LAMBDA }],
    [
      'netlify/functions',
      { 'netlify/functions/a.js': "module.exports = require('../../a')", 'a.js': LAMBDA },
    ],
    ['api', { 'vercel.json': '{}', 'api/index.js': 'export default (event) => event' }],
    ['wrangler.toml', { ...WRANGLER, 'src/index.js': both }],
  ] as const)
    assert.equal(await choiceOf(files), `--fetch ${expected}`, Object.keys(files).join());
  assert.match(
    await choiceOf({ ...WRANGLER, 'src/index.js': RESPONDS, 'lambda.js': LAMBDA }),
    /^--handler lambda/,
  );
  for (const file of ['api/a.js', 'functions/a.js'])
    assert.match(await choiceOf({ [file]: LAMBDA }), /^--handler/);
});

test('the function of a platform that cannot be served is a handler only on request', async () => {
  for (const files of [
    { 'netlify.toml': '', 'functions/a.js': LAMBDA },
    { 'vercel.json': '{}', 'api/a.py': 'def handler(event, context): pass' },
    { 'firebase.json': '{}', 'functions/index.js': LAMBDA },
    { 'supabase/functions/a/index.ts': LAMBDA },
    { 'functions/index.js': 'export function onRequest(event) {}' },
  ]) {
    const found = await detectIn(memoryFiles(files));
    assert.match(
      found.ok ? '' : found.error,
      /is part of a project for .* add --handler/,
      Object.keys(files).join(),
    );
  }
});

test("a platform's project in a subdirectory is refused, and the directory is named", async () => {
  const worker = 'export default { fetch(request, env) { return env.FILES.fetch(request) } }';
  for (const project of [
    { 'netlify/functions/a.js': LAMBDA },
    { 'netlify/functions/a.js': LAMBDA, 'netlify/functions/b.js': LAMBDA },
    { 'netlify/functions/a.mjs': RESPONDS },
    { 'netlify.toml': '[functions]\ndirectory = "jobs"', 'jobs/a.js': LAMBDA },
    { 'netlify.toml': '', 'netlify/functions/a.js': "module.exports = require('../../a')", 'a.js': LAMBDA },
    { 'vercel.json': '{}', 'api/a.js': LAMBDA },
    { 'vercel.json': '{}', 'api/a.js': NODE },
    { 'public/index.html': '', 'api/a.js': NODE },
    { 'functions/index.js': 'export function onRequest(event) {}' },
    { ...WRANGLER, 'src/index.js': worker },
  ]) {
    const files = Object.fromEntries(
      Object.entries(project).map(([path, text]) => [`mono/site/${path}`, text]),
    );
    const found = await detectIn(memoryFiles({ ...files, 'README.md': '' }));
    assert.match(
      found.ok ? '' : found.error,
      /is part of .* in mono\/site\/ \(deploy that directory itself/,
      Object.keys(project).join(),
    );
  }
  assert.equal(await choiceOf({ 'src/api/a.js': NODE }), '--fetch src/api/a.js');
  assert.match(await choiceOf({ 'a/vercel.json': '{}', 'a/lambda.js': LAMBDA }), /^--handler/);
});

const tanstack = (scripts = {}, more = {}) => ({
  'package.json': JSON.stringify({
    scripts: { build: 'vite build', ...scripts },
    dependencies: { '@tanstack/react-start': '1', ...more },
  }),
  'src/server.ts': 'export default { fetch: (request) => a(request) }',
});
const PAIR = { fetch: 'dist/server/server.js', static: 'dist/client' };

test('TanStack Start is its module and its directory, unless it has another start or an adapter', async () => {
  assert.partialDeepStrictEqual((await detected(tanstack())).config, { ...PAIR, build: 'npm run build' });
  assert.equal((await detected(tanstack({ start: 'node a.js' }))).config.serve, 'npm start');
  assert.equal((await detected(tanstack({}, { nitro: '3' }))).config.static, undefined);
  assert.equal((await detected({ ...tanstack(), ...WRANGLER })).config.fetch, 'wrangler.toml');
});

test("a framework's module without its directory gets the first request, and is offered that directory", async () => {
  const offersOf = async (config: object) => {
    const { candidates, chosen } = await detected(tanstack(), config);
    return guessOf(candidates, chosen)?.others.map(({ flags }) => flags);
  };
  assert.match(String(await offersOf({ fetch: PAIR.fetch })), /--static dist\/client/);
  assert.deepEqual(await offersOf(PAIR), []);
});

test("a flag for the module keeps the file's directory only if the file has both", async () => {
  const startOf = async (file: object, flags: object) => {
    const { config } = await detected({ 'fsched.json': JSON.stringify(file) }, flags);
    return `${config.fetch} ${config.static} ${config.event_path}`;
  };
  assert.equal(await startOf(PAIR, { fetch: 'a.js' }), 'a.js dist/client undefined');
  assert.equal(await startOf(PAIR, { fetch: 'api' }), 'api undefined undefined');
  assert.equal(await startOf(PAIR, { static: 'www' }), 'undefined www undefined');
  assert.equal(await startOf({ static: 'www' }, { fetch: 'a.js' }), 'a.js undefined undefined');
  assert.equal(await startOf({ event_path: '/e' }, { fetch: 'a.js', static: 'www' }), 'a.js www /e');
});

test('a Bun or Deno project is named', async () => {
  const reportOf = async (files: Record<string, string>) => {
    const found = await detectIn(memoryFiles(files));
    return found.ok ? found.value.warnings.join() : found.error;
  };
  const manifest = (json: object) => ({
    'package.json': JSON.stringify(json),
    'src/index.ts': 'app.listen(1)',
  });
  assert.match(await reportOf({ 'deno.json': '{}', 'main.ts': 'serve(a)' }), /deno\.json .* Deno project/);
  assert.match(await reportOf({ 'a.ts': 'Deno.serve(() => new Response())' }), /a\.ts .* Deno project/);
  assert.match(
    await reportOf({ 'b.ts': '', 'index.ts': 'Bun.serve({ fetch() {} })' }),
    /index\.ts .* Bun project/,
  );
  assert.match(await reportOf(manifest({ devDependencies: { 'bun-types': '1' } })), /Bun project/);
  const scripts = { start: 'bun run src/index.ts' };
  assert.match(await reportOf(manifest({ scripts })), /Bun project/);
  assert.doesNotMatch(await reportOf(manifest({ scripts, dependencies: { bun: '1' } })), /Bun/);
  assert.doesNotMatch(await reportOf({ ...manifest({}), 'bun.lock': '' }), /Bun project/);
  assert.match(await reportOf({ 'deno.json': '{}', 'main.ts': RESPONDS }), /Deno project/);
  const portable = { ...manifest({ devDependencies: { '@types/bun': '1' } }), 'src/index.ts': RESPONDS };
  assert.equal(await reportOf(portable), '');
});
