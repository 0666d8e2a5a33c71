import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readProject } from '../../../../support/fetch-project.ts';

const WORKER = { 'a.js': {} };
const API = { 'api/a.js': {} };
const NETLIFY = { 'netlify/functions/a.js': {}, 'public/index.html': '' };
const wrangler = (more: object) =>
  ['wrangler.json', { ...WORKER, 'wrangler.json': { main: 'a.js', ...more } }] as const;
const vercel = (json: object, more = {}) => ['api', { ...API, 'vercel.json': json, ...more }] as const;
const netlify = (toml: string, more = {}) =>
  ['netlify.toml', { ...NETLIFY, 'netlify.toml': toml, ...more }] as const;

async function readingOf(...given: Parameters<typeof readProject>) {
  const read = await readProject(...given);
  return read.ok ? read.value : assert.fail(read.error);
}

test('what cannot be honoured is refused by name', async () => {
  const rule = { source: '/a', destination: '/b' };
  for (const [project, expected] of [
    [wrangler({ kv_namespaces: [{ binding: 'A' }] }), /^wrangler\.json: "kv_namespaces" is not supported/],
    [wrangler({ durable_objects: { bindings: [{ name: 'A' }] } }), /"durable_objects" is not supported/],
    [wrangler({ ai: { binding: 'AI' } }), /"ai" is not supported/],
    [wrangler({ main: 'a.py' }), /"main" must be a JavaScript/],
    [wrangler({ main: '../a.js' }), /"main" is outside/],
    [wrangler({ main: 'b.js' }), /^the bundle has no "b\.js"/],
    [wrangler({ main: undefined }), /"main" is missing/],
    [wrangler({ pages_build_output_dir: 'a' }), /^"pages_build_output_dir" is for Cloudflare Pages/],
    [
      [
        'wrangler.toml',
        { 'wrangler.toml': 'assets.directory = "a"', 'a/b': '', 'functions/_middleware.js': '' },
      ],
      /^"functions\/_middleware\.js" is for Cloudflare Pages/,
    ],
    [wrangler({ vars: [] }), /"vars" must be an object/],
    [wrangler({ assets: { directory: 'dist' } }), /^the bundle has no "dist\/"/],
    [
      wrangler({ assets: { directory: '.', html_handling: 'none' } }),
      /"assets\.html_handling" is supported only/,
    ],
    [
      wrangler({ assets: { directory: '.', not_found_handling: 'a' } }),
      /"assets\.not_found_handling" must be one of/,
    ],
    [wrangler({ build: { cwd: 'a' } }), /"build\.cwd" is not supported/],
    [wrangler({ vars: { A: 'x'.repeat(100_000) } }), /exceed 96 KiB/],
    [['wrangler.toml', { 'wrangler.toml': '\nmain = ' }], /^wrangler\.toml cannot be parsed: .*\(line 2\)$/],
    [['wrangler.json', { 'wrangler.json': '[]' }], /must contain an object/],
    [['wrangler.json', { 'wrangler.json': ' '.repeat(300_000) }], /exceeds 256 KiB/],
    [['README.md', {}], /^--fetch "README\.md" must be a module/],
    [['api', {}], /^api has neither functions nor pages/],
    [vercel({ routes: [{}, { src: '/' }] }), /"routes" is not supported/],
    [vercel({ rewrites: [{ ...rule, has: [{ type: 'host' }] }] }), /"rewrites\[0\]\.has" is not supported/],
    [
      vercel({ rewrites: [{ ...rule, destination: 'https://a.example' }] }),
      /forwarding to "https:\/\/a\.example"/,
    ],
    [vercel({ rewrites: [{ ...rule, destination: '//a.example' }] }), /forwarding to "\/\/a\.example"/],
    [vercel({ redirects: [{ ...rule, source: '/(' }] }), /redirects\[0\]: the path is not supported/],
    [vercel({ redirects: [{ source: '/a' }] }), /"redirects\[0\]\.destination" is missing/],
    [vercel({ redirects: [{ ...rule, statusCode: 30 }] }), /must be an HTTP status/],
    [
      vercel({ headers: [{ source: '/', headers: [{ key: 'a', value: 'b\nc' }] }] }),
      /the header "a" is not valid/,
    ],
    [vercel({ env: { A: '@a' } }), /"env\.A" names one of Vercel's secrets/],
    [vercel({}, { 'middleware.ts': '' }), /^middleware\.ts is not supported/],
    [vercel({}, { 'api/b.py': '' }), /deploy api\/b\.py as a web server/],
    [vercel({}, { 'api/a/index.ts': {} }), /have the same path/],
    [
      vercel({}, { 'index.html': '', 'lib/db.js': 'process.env.KEY' }),
      /"lib\/db\.js" may be private.*public\//,
    ],
    [netlify('[[edge_functions]]\npath = "/"'), /"edge_functions" is not supported/],
    [netlify('', { 'netlify/edge-functions/a.ts': '' }), /edge-functions\/a\.ts is not supported/],
    [netlify('', { 'netlify/functions/b/main.go': '' }), /main\.go is not supported/],
    [netlify('[build]\nbase = "site"'), /"build\.base" is not supported/],
    [netlify('[build.environment]\n"A B" = "c"'), /"build\.environment\.A B" is no name of a variable/],
    [netlify('[build]\ncommand = "a\\nb"'), /have several lines/],
    [
      netlify('[[redirects]]\nfrom = "/"\nto = "/a"\nconditions = {Role = ["a"]}'),
      /\.conditions" is not supported/,
    ],
    [
      netlify('', { 'public/_redirects': '\n/a/* /a/:splat 200! Role=admin' }),
      /^public\/_redirects, line 2: only/,
    ],
    [netlify('', { 'public/_redirects': '/a id=:id /b' }), /line 1: only/],
    [netlify('', { 'public/_redirects': 'a.example/* /b' }), /must begin with \//],
    [
      netlify('', { 'public/_redirects': 'https://a.example/b/* /login 302!' }),
      /line 1: a forced rule for one host/,
    ],
    [netlify('', { 'public/_headers': 'https://a.example/*\n  Basic-Auth: a:b' }), /line 2: Basic-Auth/],
    [netlify('[[redirects]]\nfrom = "/"\nto = "/a"\nstatus = "3011"'), /must be an HTTP status/],
    [netlify('', { 'public/_headers': '/*\n  Basic-Auth: a:b' }), /line 2: Basic-Auth is not supported/],
    [netlify('', { 'public/_headers': '! X-A' }), /line 1: only a path/],
  ] as const) {
    const read = await readProject(project[0], project[1]);
    assert.match(read.ok ? 'accepted' : read.error, expected);
  }
});

test('keys without an effect, routes and cron jobs are named, and empty bindings are not', async () => {
  const more = {
    $schema: 'a',
    observability: { enabled: true },
    kv_namespaces: [],
    queues: { producers: [] },
  };
  const { warnings } = await readingOf(
    ...wrangler({ ...more, routes: ['a.example/*'], triggers: { crons: ['0 0 * * 1,*/2'] } }),
  );
  assert.deepEqual(warnings, [
    'wrangler.json: no effect on fsched: observability',
    'wrangler.json: "routes" is not applied: add the host names with "fsched domains add"',
    `the cron job "0 0 * * SUN,*/2" runs only with a schedule: fsched schedule add NAME FUNCTION --cron '0 0 * * SUN,*/2'`,
  ]);
  assert.deepEqual(
    (await readingOf(...netlify('[functions]\nnode_bundler = "a"\n[context.dev]\ncommand = "a"'))).warnings,
    ['netlify.toml: no effect on fsched: context.dev, functions.node_bundler'],
  );
  assert.match(
    (await readingOf(...vercel({}, { 'api/b.js': 'exports.handler = a' }))).warnings.join(),
    /no handler: api\/b\.js/,
  );
  assert.match((await readingOf('./a.js', wrangler({})[1])).warnings.join(), /^wrangler\.json is not read/);
});

test("other runtimes' globals are named, unless the code only tests for them", async () => {
  const warningsOf = async (code: string) => (await readingOf('a.js', { 'a.js': code })).warnings.join();
  assert.match(await warningsOf('new HTMLRewriter()'), /if they need HTMLRewriter in a\.js/);
  assert.match(await warningsOf('request.cf.city'), /request\.cf in a\.js/);
  assert.equal(await warningsOf('typeof HTMLRewriter; my.caches.open()\n// Deno.env'), '');
  assert.deepEqual((await readingOf('a.js', { ...WORKER, 'a.test.js': 'new HTMLRewriter()' })).warnings, []);
});

test('files as Windows saves them are read', async () => {
  const { plan } = await readingOf('wrangler.toml', {
    ...WORKER,
    'wrangler.toml': '\ufeffmain = "./a.js"\r\n[vars]\r\nA = 1\r\n',
  });
  assert.deepEqual([plan.functions, plan.variables], [[{ file: 'a.js' }], [{ name: 'A', value: '1' }]]);
});

test("the plan has a Worker's required secrets, and the variables of vercel.json", async () => {
  assert.deepEqual((await readingOf(...wrangler({ secrets: { required: ['KEY'] } }))).plan.required, ['KEY']);
  assert.deepEqual((await readingOf(...vercel({ env: { A: '1' } }))).plan.variables, [
    { name: 'A', value: '"1"' },
  ]);
});

test("a schedule in a function's source is named, and other text takes no function's path", async () => {
  const read = async (code: string) => {
    const { plan, warnings } = await readingOf(...netlify('', { 'netlify/functions/a.js': code }));
    return {
      paths: plan.functions.length,
      jobs: plan.jobs.length,
      isNamed: warnings.join().includes('@daily'),
    };
  };
  assert.deepEqual(await read('exports.handler = schedule("@daily", a)'), {
    paths: 0,
    jobs: 1,
    isNamed: true,
  });
  const configured = "export default a\nexport const config: Config = {\n  schedule: '@daily' }";
  assert.deepEqual(await read(configured), { paths: 1, jobs: 0, isNamed: true });
  assert.equal((await read("export default a; export const config={schedule:'@daily'}")).isNamed, true);
  const computed = {
    'netlify/functions/a.js': 'export default a\nexport const config = { schedule: every }',
  };
  assert.match(
    (await readingOf(...netlify('', computed))).warnings.join(),
    /schedule add .* EXPRESSION_IN_a/,
  );
  for (const code of [
    "export default () => Response.json({ schedule: '@daily' })",
    "export default a\n// export const config = { schedule: '@daily' }",
    'export default a\n// exports.handler = schedule("@daily", a)',
  ])
    assert.deepEqual(await read(code), { paths: 1, jobs: 0, isNamed: false }, code);
});

test('a function may have the name of a setting', async () => {
  const files = { 'f/directory.js': 'export default a' };
  const { plan } = await readingOf(...netlify('[functions]\ndirectory = "f"', files));
  assert.deepEqual(plan.functions, [{ file: 'f/directory.js', path: '/.netlify/functions/directory' }]);
});

test("the build is the platform's own, with its variables, or else the project's script", async () => {
  const script = { 'package.json': { scripts: { build: 'b' } } };
  const buildOf = async ([target, files]: readonly [string, object], variables = {}) =>
    (await readingOf(target, { ...script, ...files }, true, variables)).build?.command;
  const toml =
    '[build]\ncommand = "a"\nenvironment = { A = "x y", B = 1 }\n[context.production]\ncommand = "p"';
  assert.equal(await buildOf(netlify(toml), { B: '2' }), "export A='x y' && p");
  assert.equal(await buildOf(netlify('')), 'npm run build');
  assert.equal(await buildOf(vercel({ buildCommand: '' })), undefined);
  const both = { 'package.json': { scripts: { build: 'b', 'vercel-build': 'v' } } };
  assert.equal(await buildOf(vercel({}, both)), 'npm run vercel-build');
  assert.equal(await buildOf(wrangler({})), undefined);
  assert.equal(await buildOf(wrangler({ assets: { directory: 'dist' } })), 'npm run build');
  assert.equal(await buildOf(wrangler({ build: { command: 'w' } })), 'w');
});

test("the pages are the named ones, a bundler's output, or public/", async () => {
  const assetsOf = async (json: object, more: object) =>
    (await readingOf(...vercel(json, more), true)).plan.assets;
  const vite = { 'index.html': '', 'public/a.png': '', 'package.json': { scripts: { build: 'vite build' } } };
  assert.equal((await assetsOf({ outputDirectory: './www/' }, vite))?.directory, 'www');
  assert.equal((await assetsOf({}, vite))?.directory, 'dist');
  const react = { 'package.json': { scripts: { build: 'b' }, dependencies: { 'react-scripts': '5' } } };
  assert.deepEqual(await assetsOf({}, react), { directory: 'build', hidden: [], fallback: 'index.html' });
  assert.equal(await assetsOf({}, {}), undefined);
});

test("a site at the top of a project does not publish its functions' modules and data", async () => {
  const site = { 'index.html': '', 'app.js': '', 'lib/db.js': '', 'data/users.json': '' };
  const errorOf = async (code: string, more = {}) => {
    const read = await readProject('api', { ...site, 'api/a.js': `${code}; export default a`, ...more });
    return read.ok ? '' : read.error;
  };
  assert.match(
    await errorOf('import "../lib/db.js"'),
    /^visitors could download "lib\/db\.js", which "api\/a\.js"/,
  );
  assert.match(await errorOf("require('../lib/db')"), /"lib\/db\.js"/);
  assert.match(await errorOf("read(join(cwd(), 'data', 'users.json'))"), /"data\/users\.json"/);
  assert.match(
    await errorOf('import "./_b.js"', { 'api/_b.ts': 'import "../lib/db.js"' }),
    /"api\/_b\.ts" uses/,
  );
  assert.equal(await errorOf('redirect("/app.js"); import "./app.js"', { 'api/app.js': '' }), '');
  assert.equal(await errorOf('import "../public/b.js"', { 'public/b.js': '' }), '');
});

test('a top directory that the configuration publishes has no keys and no databases', async () => {
  const errorOf = async (more: object, directory = '.') => {
    const [target, files] = wrangler({ assets: { directory } });
    const read = await readProject(target, { ...files, 'index.html': '', ...more });
    return read.ok ? '' : read.error;
  };
  const key = '-----BEGIN OPENSSH PRIVATE KEY-----';
  for (const name of ['id.pem', 'ssh/id_ed25519', 'app.sqlite', 'service-account.json'])
    assert.match(await errorOf({ [name]: key }), new RegExp(`^visitors could download "${name}": move`));
  assert.equal(await errorOf({ 'ca.pem': '-----BEGIN CERTIFICATE-----' }), '');
  assert.equal(await errorOf({ 'id.pem': key, '.assetsignore': '*.pem' }), '');
  assert.equal(await errorOf({ 'public/app.sqlite': '' }, 'public'), '');
});

test('a Worker in the service worker format is refused by name', async () => {
  const [main = ''] = Object.keys(WORKER);
  const errorOf = async (code: string) => {
    const [target, files] = wrangler({});
    const read = await readProject(target, { ...files, [main]: code });
    return read.ok ? '' : read.error;
  };
  assert.match(await errorOf("addEventListener('fetch', (event) => {})"), /service worker format/);
  assert.equal(await errorOf("export default { fetch: () => `addEventListener('fetch', a)` }"), '');
});

test('a Netlify function has no path, however its schedule is written', async () => {
  const imported = "import { type Handler, schedule } from '@netlify/functions';";
  const plain = 'exports.handler = run';
  const read = (code: string, toml = '') =>
    readProject('netlify.toml', { 'netlify/functions/cron-a.ts': code, 'netlify.toml': toml });
  for (const [code, toml] of [
    [`${imported} export const handler: Handler = schedule('@daily', run)`],
    [
      `${imported}\n// schedule(when, run)\nconst job = schedule(\n  "@daily", run); export { job as handler }`,
    ],
    [
      "const { schedule: every } = require('@netlify/functions'); module.exports = { handler: every('@daily', run) }",
    ],
    ["exports.handler = (0, functions_1.schedule)('@daily', run)"],
    [plain, '[functions."cron-*"]\nschedule = "@daily"'],
    [plain, '[functions]\nschedule = "@daily"'],
  ] as const) {
    const found = await read(code, toml);
    const { functions, jobs } = found.ok ? found.value.plan : assert.fail(found.error);
    assert.deepEqual(functions, [], toml ?? code);
    assert.deepEqual(jobs, [{ cron: '@daily', target: 'netlify/functions/cron-a.ts' }]);
  }
  const other = await read(`${plain}; schedule(mail)`, '[functions."job-*"]\nschedule = "@daily"');
  assert.equal(other.ok && other.value.plan.functions.length, 1);
  assert.equal((await read(`${imported} export const handler = schedule(WHEN, run)`)).ok, false);
  assert.equal((await read(plain, '[functions."{a,b}"]\nschedule = "@daily"')).ok, false);
});

test('rules for one host name, and the removal of a header that every file has, are skipped by name', async () => {
  const moved = '[[redirects]]\nfrom = "https://a.example/*"\nto = "https://b.example/:splat"\nforce = true';
  const files = {
    'public/_redirects': 'http://c.example/* /c/:splat 200',
    'public/_headers': 'https://d.example/*\n X-A: 1\n/a\n ! ETag\n ! Cache-Control\n Cache-Control: private',
  };
  const ofNetlify = await readingOf(
    ...netlify(`${moved}\n[[headers]]\nfor = "https://e.example/*"\nvalues = { X-B = "1" }`, files),
  );
  const ofWorker = await readingOf('wrangler.json', {
    ...wrangler({ assets: { directory: 'public' } })[1],
    ...files,
  });
  for (const { plan, warnings } of [ofNetlify, ofWorker]) {
    assert.deepEqual(plan.rules, []);
    assert.equal(plan.headers.length, 1);
    assert.match(
      warnings.join(),
      /_redirects, line 1 .*c\.example.*_headers, line 1 .*d\.example.*line 3 .*etag/,
    );
    assert.doesNotMatch(warnings.join(), /cache-control/);
  }
  assert.match(ofNetlify.warnings.join(), /redirects\[0\] .*a\.example.*headers\[0\] .*e\.example/);
});
