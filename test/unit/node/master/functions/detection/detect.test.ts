/** What a new function starts, if its project offers several candidates. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Candidate, flagsOf } from '../../../../../../node/master/functions/detection/candidate.ts';
import { detect } from '../../../../../../node/master/functions/detection/detect.ts';
import {
  choiceWarnings,
  guessOf,
  listCandidates,
} from '../../../../../../node/master/functions/detection/explain.ts';
import { MAX_PROCFILE_BYTES } from '../../../../../../node/master/functions/procfile.ts';
import type { FunctionConfig } from '../../../../../../protocols/schema/function-config.ts';
import { detectIn } from '../../../../../support/detection.ts';
import { memoryFiles } from '../../../../../support/memory-files.ts';

type Files = Record<string, string>;

const started = (start: string): Files => ({ 'package.json': JSON.stringify({ scripts: { start } }) });
const PAGE = { 'index.html': '<script src="js/main.js"></script>' };
const NODE = { ...started('node server.js'), 'server.js': 'app.listen(3000)' };
const FLASK = { 'app.py': 'app = Flask(__name__)\n' };
const GO = { 'go.mod': 'module shop', 'main.go': 'package main\nfunc main() {}' };
const DECLARED = { Procfile: 'web: gunicorn shop:app', 'shop.py': '' };
const PROJECTS = { site: PAGE, node: NODE, flask: FLASK, go: GO, procfile: DECLARED };

async function detected(files: Files, config: FunctionConfig = {}) {
  const found = await detectIn(memoryFiles(files), config);
  return found.ok ? found.value : assert.fail(found.error);
}

async function choiceOf(files: Files, config: FunctionConfig = {}): Promise<string> {
  const found = await detectIn(memoryFiles(files), config);
  if (!found.ok) return `refused: ${found.error}`;
  return found.value.chosen ? flagsOf(found.value.chosen) : 'undecided';
}

const BROWSER_SCRIPTS: Files[] = [
  {
    'js/jquery-3.6.0.min.js':
      '!function(e,t){module.exports=e.document?t(e,!0):t}(window,function(){a={default:function(event){}}})',
  },
  { 'js/form.js': 'export function submitHandler(event) {}' },
  { 'js/form.js': 'export async function submitHandler(event) { event.preventDefault(); }' },
  { 'js/form.js': 'export const clickHandler = async (event) => { document.title = "a"; }' },
  { 'pages/index.js': 'export default function Home() {\n  return (\n    <main />);\n}' },
  { 'worker.js': 'export function handler(event) { postMessage(1); }\nonmessage = handler;' },
  { 'static/menu.js': 'export const menuHandler = async (event) => 1;' },
  { 'index.js': 'import { h } from "preact";\nexport default function App() {}' },
];

test('a script for browsers replaces no kind of project', async () => {
  for (const [name, project] of Object.entries(PROJECTS))
    for (const script of BROWSER_SCRIPTS)
      assert.equal(
        await choiceOf({ ...project, ...script }),
        await choiceOf(project),
        `${name} ${JSON.stringify(script)}`,
      );
});

test('a script that a page loads is no handler, whatever its name', async () => {
  const form = 'export async function handler(event) {}';
  assert.equal(await choiceOf({ ...PAGE, 'js/main.js': form }), '--static .');
  assert.equal(
    await choiceOf({ ...PAGE, 'js/main.js': 'import "./form";', 'js/form.js': form }),
    '--static .',
  );
  assert.equal(
    await choiceOf({ 'a/index.html': '<script src=/a.js>', ...NODE, 'a.js': form }),
    "--serve 'npm start'",
  );
  assert.equal(await choiceOf({ ...PAGE, 'js/other.js': form }), '--handler js/other.js:handler');
  assert.match(
    await choiceOf({ ...PAGE, 'js/main.js': form, 'a.php': '' }),
    /^refused: (?!.*--handler js).*--static \./s,
  );
});

test("a server's own modules do not replace it", async () => {
  for (const module of [
    { 'pages/api/a.js': 'export default function handler(req, res) {}' },
    { 'lib/a.js': 'exports.handler = (err, req, res, next) => 1;' },
    { 'index.js': 'const app = express();\nmodule.exports = app;' },
    { 'index.js': 'module.exports = createApp();' },
    { 'lib/pay.js': 'exports.payHandler = async (event) => 1;', 'routes.js': 'require("./lib/pay")' },
    { 'views.py': 'def handler(request):\n  return request.GET' },
    { 'views.py': '@app.errorhandler(404)\ndef handler(e):\n  return 1' },
    { 'chat.py': 'async def handler(websocket):\n  pass' },
    { 'hooks.py': 'def push_handler(event):\n  pass' },
    { bootstrap: '#!/bin/sh\nautoreconf -i\n' },
  ] as Files[])
    for (const project of [NODE, FLASK, GO, DECLARED, { 'app.py': 'import streamlit' }])
      assert.equal(
        await choiceOf({ ...project, ...module }),
        await choiceOf(project),
        JSON.stringify(module),
      );
});

test('a real handler stays a handler beside every kind of project', async () => {
  for (const handler of [
    { 'index.js': 'exports.handler = async () => 7;' },
    { 'src/orders.mjs': 'export const handler = (request) => 7;' },
    { 'public/index.js': 'exports.handler = async (event) => 7;' },
    { 'index.mjs': 'export default (input) => 7;' },
    { 'index.mjs': 'export default async function (input) {}' },
    { 'index.js': 'const handler = () => 7;\nmodule.exports = wrap(handler);' },
    { 'index.js': 'const app = express();\nmodule.exports = serverless(app);' },
    { 'index.js': 'import "puppeteer";\nexport default (event) => page.evaluate(() => document.title);' },
    { 'src/a.ts': 'export const orderHandler = async (event: Order) => 7;' },
    { 'src/a.js': 'exports.orderHandler = (event, context) => 7;', 'local.js': 'require("./src/a")' },
    {
      'src/a.js': 'exports.pageHandler = (event) => ({ statusCode: 200 });',
      'local.js': 'require("./src/a")',
    },
    {
      'src/a.js':
        'const fs = require("fs");\nexports.pageHandler = (event) => fs.readFileSync("index.html");',
    },
    { 'orders.py': 'def handler(request, context):\n  return request.get("a")' },
    { 'orders.py': 'def order_handler(event, context):\n  pass' },
    { 'handler.py': 'def run(event):\n  pass' },
    { 'orders.py': 'handler = Mangum(app)' },
    { bootstrap: '#!/bin/sh\nexec ./runtime\n' },
    { bootstrap: '\x7fELF' },
  ] as Files[])
    for (const [name, project] of Object.entries(PROJECTS))
      assert.match(
        await choiceOf({ ...project, ...handler }),
        /^--handler /,
        `${name} ${JSON.stringify(handler)}`,
      );
});

test('an unusual handler stays one unless the project evidently serves HTTP', async () => {
  const unusual = { 'a.js': 'exports.orderHandler = (event) => 7;', 'local.js': 'require("./a")' };
  for (const start of ['node local.js', 'sam local start-api', 'serverless offline'])
    assert.equal(await choiceOf({ ...unusual, ...started(start) }), '--handler a.js:orderHandler', start);
  assert.equal(await choiceOf({ ...unusual, Dockerfile: '' }), '--handler a.js:orderHandler');
  assert.equal(await choiceOf({ ...unusual, ...started('next start') }), "--serve 'npm start'");
  assert.equal(await choiceOf({ ...unusual, Procfile: 'web: python -m shop' }), "--serve 'python -m shop'");
});

test('a server in the tests does not show that the project serves HTTP', async () => {
  const files = {
    ...started('node local.js'),
    'a.js': 'exports.orderHandler = (event) => 7;',
    'local.js': 'require("./a")',
    'test/mock.js': NODE['server.js'],
  };
  assert.equal(await choiceOf(files), '--handler a.js:orderHandler');
});

test('a doubtful handler is chosen only if it is alone, with a warning', async () => {
  const application = { 'index.js': 'module.exports = async (fastify) => {};' };
  const alone = await detected(application);
  assert.equal(alone.start?.handler?.name, 'default');
  assert.match(alone.warnings.join(), /may not be a handler.*--serve/);
  assert.match(await choiceOf({ ...application, Dockerfile: '' }), /^refused: .*--dockerfile Dockerfile/s);
  assert.match(await choiceOf({ ...application, 'build.gradle': '' }), /^refused: .*build.gradle/);
});

test("several handlers leave the choice to a server, and a server's settings outrank a handler", async () => {
  const one = { 'a.js': 'exports.handler = () => 1;' };
  const two = { ...one, 'b.js': 'exports.handler = () => 2;' };
  assert.match(await choiceOf(two), /^refused: there are several handlers/);
  assert.equal(await choiceOf({ ...two, ...NODE }), "--serve 'npm start'");
  assert.equal(await choiceOf({ ...one, ...NODE }, { port: 3000 }), "--serve 'npm start'");
  assert.equal(await choiceOf({ ...one, ...DECLARED }, { build: 'make' }), "--serve 'gunicorn shop:app'");
});

test('declarations outrank conventions, and those outrank a scan', async () => {
  const tool = { 'tools/preview.py': FLASK['app.py'] };
  assert.equal(await choiceOf({ ...NODE, ...FLASK, ...DECLARED }), "--serve 'gunicorn shop:app'");
  assert.equal(await choiceOf({ ...NODE, ...FLASK }), "--serve 'npm start'");
  assert.equal(await choiceOf({ ...GO, ...tool }), await choiceOf(GO));
  assert.match(await choiceOf({ ...GO, ...FLASK }), /^refused: .*several ways/);
});

test('a start script that may only serve a front end does not outrank the back end', async () => {
  for (const start of ['webpack serve', 'http-server dist', 'node watch.js', 'python app.py'])
    for (const backEnd of [FLASK, { 'backend/api.py': FLASK['app.py'] }])
      assert.match(await choiceOf({ ...backEnd, ...started(start) }), /^refused: .*several ways/, start);
});

test('a Dockerfile is left to the client if several applications, or none, are found', async () => {
  assert.match(
    await choiceOf({ ...NODE, ...FLASK, Dockerfile: '' }),
    /^refused: [^\n]*\nor deploy with --dockerfile Dockerfile/,
  );
  assert.match(await choiceOf({ Containerfile: '', 'a.rb': '' }), /^refused: .*--dockerfile Containerfile/s);
  assert.equal(await choiceOf({ ...NODE, Dockerfile: '' }), "--serve 'npm start'");
});

test('the list has every candidate with its evidence, and marks the choice', async () => {
  const files = {
    ...NODE,
    ...FLASK,
    ...DECLARED,
    Dockerfile: '',
    'hooks.py': 'def push_handler(event): pass',
  };
  const linesOf = async (more: Files, config: FunctionConfig) => {
    const { candidates, chosen } = await detected({ ...files, ...more }, config);
    return listCandidates(candidates, chosen).map(
      (each) => `${each.chosen} ${each.kind} ${each.evidence} ${each.source}`,
    );
  };
  assert.deepEqual(await linesOf({}, { static: '.' }), [
    'true site given a flag',
    'false server declared Procfile',
    'false image declared Dockerfile',
    'false server declared scripts.start in package.json',
    'false server convention app.py',
    'false handler scan hooks.py',
  ]);
  const [first] = await linesOf({ 'fsched.json': '{"serve": "a"}' }, {});
  assert.equal(first, 'true server given fsched.json');
});

test('a guess names the other candidates, but none that would publish the source', async () => {
  const guess = async (files: Files, config: FunctionConfig = {}) => {
    const { candidates, chosen } = await detected(files, config);
    return guessOf(candidates, chosen);
  };
  assert.deepEqual(await guess({ ...NODE, ...PAGE, Dockerfile: '' }), {
    isDeclared: false,
    others: [{ flags: '--dockerfile Dockerfile', source: 'Dockerfile' }],
  });
  assert.equal((await guess(DECLARED))?.isDeclared, true);
  assert.equal(await guess(NODE, { serve: 'a' }), undefined);
  const copied = await guess({ ...NODE, ...FLASK, Dockerfile: '' }, { serve: 'npm start' });
  assert.equal(copied?.isGiven, true);
  assert.deepEqual(
    copied.others.map(({ source }) => source),
    ['app.py'],
  );
});

test("a guess knows whether the project has a front page's template", async () => {
  const { candidates, chosen } = await detected(FLASK);
  const hasPages = (path: string) => guessOf(candidates, chosen, [path])?.hasPages;
  assert.equal(hasPages('shop/templates/auth/login.html'), true);
  assert.equal(hasPages('frontend/index.html'), true);
  assert.equal(hasPages('docs/index.html'), undefined);
  for (const path of [
    'frontend/app/page.tsx',
    'apps/web/src/app/[locale]/(home)/page.tsx',
    'client/pages/index.vue',
    'ui/src/routes/+page.svelte',
    'web/app/routes/_index.tsx',
  ])
    assert.equal(hasPages(path), true, path);
  for (const path of ['docs/src/pages/index.tsx', 'src/pages/index.ts', 'app/models/page.ts'])
    assert.equal(hasPages(path), undefined, path);
  assert.equal(hasPages('templates/welcome-mail.html'), undefined);
});

test('a copied command is told of a front end that its build leaves out', async () => {
  const files = {
    ...GO,
    'web/package.json': '{"scripts": {"build": "vite"}, "devDependencies": {"vite": "7"}}',
  };
  const warnings = async (serve: string, build: string) =>
    (await detected(files, { serve, build })).warnings.join();
  assert.match(await warnings('bin/server', 'go build'), /web\/package\.json is not run.* && go build'$/);
  assert.equal(await warnings('bin/server', 'make -C web && go build'), '');
  assert.equal(await warnings('./shop', 'go build'), '');
});

test("a server's routes are not offered as handlers, but real handlers are", async () => {
  const twice = (code: string) => choiceOf({ 'a/x.js': code, 'a/y.js': code });
  assert.doesNotMatch(await twice('exports.handler = function (request, response) {}'), /or deploy with/);
  assert.match(await twice('exports.handler = async (event) => 1'), /or deploy with --handler a\/y\.js/);
});

test('a handler that is chosen beside a web application says how to start that instead', async () => {
  const { warnings } = await detected({ ...NODE, 'index.js': 'exports.handler = () => 1;' });
  assert.match(warnings.join(), /--serve 'npm start'/);
  assert.deepEqual((await detected({ 'index.js': 'exports.handler = () => 1;' })).warnings, []);
  assert.deepEqual(
    (await detected({ ...NODE, 'static/a.js': 'export const aHandler = (event) => 1;' })).warnings,
    [],
  );
});

test("a Procfile's compiled program is built although its command names a file of the project", async () => {
  const buildOf = async (files: Files, web: string) =>
    (await detected({ ...files, 'config.yml': '', Procfile: `web: ${web}` })).config.build;
  const nested = { 'go.mod': 'module a', 'cmd/api/main.go': GO['main.go'] };
  for (const web of [
    'bin/shop -config config.yml',
    './bin/shop --config=./config.yml',
    'A=1 shop config.yml',
  ])
    assert.match(String(await buildOf(GO, web)), /^go build/, web);
  assert.match(String(await buildOf(GO, './shop config.yml')), /^go build .*-o shop \.$/);
  assert.match(String(await buildOf(nested, 'api config.yml')), /^go build/);
  assert.match(String(await buildOf({ 'Cargo.toml': '' }, 'target/release/shop config.yml')), /^cargo/);
  assert.match(String(await buildOf({ 'pom.xml': '' }, 'java -jar target/a.jar config.yml')), /^mvn/);
  assert.equal(await buildOf({ ...GO, 'bin/shop': '' }, 'bin/shop config.yml'), undefined);
  assert.equal(await buildOf({ ...GO, 'bin/shop': '' }, 'shop config.yml'), undefined);
  assert.equal(await buildOf(GO, 'go run main.go'), undefined);
  assert.equal(await buildOf({ 'pom.xml': '', 'a.jar': '' }, 'java -jar a.jar'), undefined);
});

test('a Python program is a last resort, and a repaired command yields to a Dockerfile', async () => {
  const script = {
    'run.py': 'from aiohttp import web\nif __name__ == "__main__":\n  web.run_app(app, port=8083)',
  };
  assert.match(await choiceOf(script), /^--serve 'python run.py' --port 8083$/);
  assert.equal((await detected(script, { port: 80 })).config.port, 80);
  assert.match(
    await choiceOf({ ...script, Dockerfile: '' }),
    /^refused: .*\nor deploy with --dockerfile Dockerfile/,
  );
  assert.match(await choiceOf({ ...script, 'build.gradle': '' }), /^refused: .*build.gradle/);
  const nested = { 'api/main.py': 'from helpers import a\napp = FastAPI()', 'api/helpers.py': 'a = 1' };
  assert.match(await choiceOf(nested), /cd api/);
  assert.match(
    await choiceOf({ ...nested, Dockerfile: '' }),
    /^refused: .*\nor deploy with --dockerfile Dockerfile/,
  );
});

test('a Python script that turns on a debugger or serves its own files is never chosen', async () => {
  for (const code of [
    'import flask\napp.debug = True\napp.run(port=5001)',
    'import flask\nDEBUG = True\napp.run(port=5001, debug=DEBUG)',
    'import flask\napp.run("0.0.0.0", 5001, True)',
    'from werkzeug.serving import run_simple\nrun_simple("", 5001, app, use_debugger=True)',
    'from http.server import *\nHTTPServer(("", 8000), CGIHTTPRequestHandler).serve_forever()',
    'from http.server import *\nfrom pages import H\nHTTPServer(("", 8000), H).serve_forever()',
  ]) {
    const pages = 'from http.server import SimpleHTTPRequestHandler as H';
    assert.match(await choiceOf({ 'run.py': code, 'pages.py': pages }), /^refused/, code);
  }
});

test('a repaired command rivals the server of another language', async () => {
  const nested = { 'api/main.py': 'from helpers import a\napp = FastAPI()', 'api/helpers.py': 'a = 1' };
  assert.match(await choiceOf({ ...nested, ...GO }), /^refused: .*several ways/);
});

test('a language runtime ignores a bootstrap', async () => {
  const files = { bootstrap: '\x7fELF', 'app.py': 'def handler(event): pass' };
  assert.equal((await detected(files)).start?.handler?.runtime, 'provided');
  assert.equal((await detected(files, { runtime: 'python3' })).start?.handler?.runtime, 'python');
});

test('a listed candidate has its doubt, and a warning is not repeated', async () => {
  const { candidates, chosen } = await detected({ ...NODE, ...PAGE });
  const doubts = listCandidates(candidates, chosen).map(({ doubt }) => doubt !== undefined);
  assert.deepEqual(doubts, [false, true]);
  const { warnings } = await detected({ ...DECLARED, 'index.js': 'exports.handler = () => 1;' });
  assert.equal(warnings.filter((each) => each.includes('Procfile')).length, 1);
  assert.doesNotMatch(await choiceOf({ ...GO, ...FLASK, Dockerfile: '' }), /go\.mod is not used/);
  assert.match(await choiceOf({ Gemfile: '', Dockerfile: '' }), /Gemfile is not used/);
});

test('of several Go programs, the one that is named after the module is offered first', async () => {
  const files = {
    'go.mod': 'module a.org/Shop/v2',
    'cmd/a/main.go': GO['main.go'],
    'cmd/shop/main.go': GO['main.go'],
  };
  assert.match(await choiceOf(files), /^refused: .*\n.*cmd\/shop.*\n.*cmd\/a/);
});

test('a script for browsers is no last resort beside a page with another name than index.html', async () => {
  const files = { 'board.html': '<script src="a.min.js"></script>', 'a.min.js': 'module.exports=f(window)' };
  assert.match(await choiceOf(files), /^refused: .*--static \. --static-fallback board\.html/s);
  assert.match(await choiceOf({ 'mail.html': '', 'a.js': 'exports.handler = () => 1;' }), /^--handler/);
});

test("a copy of a front end's development server is named", async () => {
  const files = { ...GO, 'package.json': '{"scripts": {"start": "vite ui"}}' };
  const { warnings } = await detected(files, { serve: 'npm start' });
  assert.match(warnings.join(), /"vite" is a development server/);
});

test('a Procfile that is too large is refused, and not read in part', async () => {
  const Procfile = `${DECLARED.Procfile}\n#`.padEnd(MAX_PROCFILE_BYTES, '#');
  assert.equal(await choiceOf({ ...DECLARED, Procfile }), await choiceOf(DECLARED));
  assert.match(
    await choiceOf({ ...DECLARED, Procfile: `${Procfile}#` }),
    /^refused: Procfile exceeds 64 KiB/,
  );
});

test('a Procfile that only the build has written is not read', async () => {
  const files = memoryFiles({ ...NODE, Procfile: 'release: ./migrate\nweb: node other.js' });
  const found = await detect(files, {}, { overrides: {}, stage: 'built' });
  assert.ok(found.ok);
  assert.deepEqual([found.value.config.serve, found.value.config.release], ['npm start', undefined]);
});

test('a doubtful handler is not tried beside a server that could be meant', async () => {
  const script = { 'js/form.js': 'export function submitHandler(event) { event.preventDefault(); }' };
  assert.equal(await choiceOf(script), '--handler js/form.js:submitHandler');
  assert.equal(await choiceOf({ ...script, ...FLASK }), await choiceOf(FLASK));
});

test("a refusal offers the Dockerfile first, and then the source's candidates", async () => {
  const Dockerfile = 'FROM python:3\nCOPY . .\nCMD ["python", "run.py"]';
  const refusal = await choiceOf({ ...NODE, ...FLASK, ...GO, 'run.py': '', Dockerfile });
  assert.match(refusal, /^refused: .*--dockerfile Dockerfile.*npm start/s);
});

test('a kept start names the usual one only if that is beyond doubt', () => {
  const server = (serve: string, more = {}): Candidate => ({
    kind: 'server',
    evidence: 'convention',
    source: serve,
    settings: { serve },
    ...more,
  });
  const kept = server('a', { evidence: 'previous' });
  assert.deepEqual(choiceWarnings(kept, [], server('b')), [
    'the function keeps --serve a; to change that, add --serve b (b)',
  ]);
  for (const usual of [undefined, server('a'), server('b', { doubt: 'why' }), server('b', { kind: 'image' })])
    assert.deepEqual(choiceWarnings(kept, [], usual), []);
});

test("a given build replaces that of a server that may be chosen, but not a doubtful one's", async () => {
  const files = { Procfile: 'worker: sleep 1', ...GO };
  const buildsOf = async (config: FunctionConfig) =>
    (await detected(files, config)).candidates.find(({ doubt }) => doubt !== undefined)?.builds;
  assert.deepEqual((await detected(GO, { build: 'make' })).candidates[0]?.builds, []);
  assert.match(JSON.stringify(await buildsOf({ scale: { worker: 1 }, build: 'make' })), /go build/);
});
