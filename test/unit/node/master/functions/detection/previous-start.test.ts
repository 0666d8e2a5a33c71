/** A function keeps its kind and entry point, unless a flag or a declaration changes them. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { SUPPORTED_LEVEL } from '../../../../../../protocols/schema/features.ts';
import type { FunctionConfig } from '../../../../../../protocols/schema/function-config.ts';
import { setUpStages } from '../stages-fixture.ts';

type Files = Record<string, string>;
type Step = readonly [Files, FunctionConfig?];

const PAGE = { 'index.html': '', 'a.css': '' };
const START = { 'package.json': '{"scripts": {"start": "node server.js"}}' };
const NODE = { ...START, 'server.js': 'app.listen(3000)' };
const MAIN = { 'server.js': 'app.listen(3000)', 'package.json': '{}' };
const FLASK = { 'shop/app.py': 'app = Flask(__name__)\n', 'requirements.txt': 'gunicorn' };
const GO = { 'go.mod': 'module shop', 'main.go': 'package main\nfunc main() {}' };
const HANDLER = { 'index.js': 'exports.handler = async (event) => 1;' };
const FORM = { 'form.js': 'export async function submitHandler(event) {}' };
const PROCFILE = { Procfile: 'web: node web.js', 'web.js': 'app.listen(1)' };

/** Deploys the steps in turn. Returns what the last one starts, or its error code. */
async function after(t: TestContext, steps: readonly Step[], more: object = {}) {
  const { deploy, apply, live, said, script } = setUpStages(t);
  apply({ type: 'feature-level', level: SUPPORTED_LEVEL, members: [] });
  let result: unknown;
  for (const [index, [files, config = {}]] of steps.entries()) {
    assert.ok(index === 0 || typeof result === 'number', said());
    script.built = { ...files, 'bin/server': '\x7fELF', 'out/index.html': '' };
    [result] = await deploy(files, config, { verify: false, ...more });
  }
  const { settings = {}, deployment, entry } = live();
  const handler = deployment?.handler ? `${entry}:${deployment.handler.name}` : entry;
  const start = settings.serve ?? (settings.static === undefined ? handler : `site ${settings.static}`);
  return { start: typeof result === 'number' ? start : result, settings, said: said() };
}

test('a new handler replaces no site or server, with or without --keep-settings', async (t) => {
  for (const more of [{}, { keepsSettings: true }]) {
    assert.equal((await after(t, [[PAGE], [{ ...PAGE, ...FORM }]], more)).start, 'site .');
    for (const project of [NODE, FLASK, PROCFILE]) {
      const { start } = await after(t, [[project]]);
      const gained: Step = [{ ...project, ...HANDLER }];
      assert.equal((await after(t, [[project], gained, gained], more)).start, start);
    }
  }
  assert.match((await after(t, [[NODE], [{ ...NODE, ...HANDLER }]])).said, /--handler index.js:handler/);
  assert.doesNotMatch((await after(t, [[NODE], [{ ...NODE, a: '' }]])).said, /keeps/);
});

test('a site is not deployed with a new file that may be private', async (t) => {
  for (const gained of [HANDLER, { 'dump.sql': '' }, { 'main.js': 'exports.run = (event, context) => 1;' }]) {
    const { start, said } = await after(t, [[PAGE], [{ ...PAGE, ...gained }]]);
    assert.equal(start, 'BAD_REQUEST');
    assert.match(said, /--static \./);
  }
  const script = { 'a.js': 'export function handler(event) { event.preventDefault(); }' };
  assert.equal((await after(t, [[PAGE], [{ ...PAGE, ...script }]])).start, 'site .');
  const published = { ...PAGE, 'dump.sql': '' };
  assert.equal(
    (await after(t, [[published, { static: '.' }], [{ ...published, 'b.css': '' }]])).start,
    'site .',
  );
});

test('a site that a flag chose is not deployed with such a file either', async (t) => {
  const assets = { 'a.css': '', 'b.css': '' };
  const first: Step = [assets, { static: '.' }];
  assert.equal((await after(t, [first, [{ ...assets, 'c.css': '' }]])).start, 'site .');
  assert.equal((await after(t, [first, [{ ...assets, 'dump.sql': '' }]])).start, 'BAD_REQUEST');
});

test('a site does not move to another directory by itself', async (t) => {
  const moved = { 'public/index.html': '', 'public/config.php': '' };
  assert.equal((await after(t, [[PAGE], [moved]])).start, 'BAD_REQUEST');
});

test('a handler stays beside new handlers and servers, until it is gone', async (t) => {
  const own = { 'index.js': 'exports.run = (event) => 1;' };
  const other = { 'b.py': 'def handler(event): pass' };
  assert.equal((await after(t, [[own], [{ ...own, ...other }]])).start, 'index.js:run');
  assert.equal((await after(t, [[HANDLER], [{ ...HANDLER, ...other }]])).start, 'index.js:handler');
  assert.equal((await after(t, [[HANDLER], [{ ...HANDLER, ...NODE }]])).start, 'index.js:handler');
  assert.equal((await after(t, [[own], [{ 'index.js': 'run();', ...other }]])).start, 'b.py:handler');
  assert.equal((await after(t, [[own], [{ ...own, bootstrap: '\x7fELF' }]])).start, 'index.js:run');
});

test('a server keeps its application when another appears', async (t) => {
  const nearer = { 'app.py': FLASK['shop/app.py'] };
  assert.match(String((await after(t, [[FLASK], [{ ...FLASK, ...nearer }]])).start), / shop\.app:app$/);
  assert.match(String((await after(t, [[FLASK], [{ ...FLASK, ...NODE }]])).start), / shop\.app:app$/);
  const waitress = { ...FLASK, ...HANDLER, 'requirements.txt': 'waitress' };
  assert.match(String((await after(t, [[FLASK], [waitress]])).start), /^waitress/);
  assert.equal((await after(t, [[MAIN], [{ ...NODE, ...HANDLER }]])).start, 'npm start');
});

test('a start that flags chose is kept with its port and build, while its files exist', async (t) => {
  const files = { ...NODE, 'other.js': '' };
  const given = { serve: 'node other.js', port: 8080 };
  assert.partialDeepStrictEqual((await after(t, [[files, given], [files]])).settings, given);
  assert.equal((await after(t, [[files, given], [NODE]])).start, 'npm start');
  const main = 'package main\nfunc main() {}';
  const go = { 'go.mod': '', 'go.sum': '', 'cmd/a/main.go': main, 'cmd/b/main.go': main };
  for (const build of ['go build -o bin/server ./cmd/b', 'make'])
    assert.equal((await after(t, [[go, { build, serve: 'bin/server' }], [go]])).settings.build, build);
  const hugo = { 'hugo.toml': '', 'content/a.md': '' };
  const generated: Step = [hugo, { build: 'hugo', static: 'out' }];
  assert.equal((await after(t, [generated, [hugo]])).start, 'site out');
  assert.equal((await after(t, [generated, [HANDLER]])).start, 'index.js:handler');
  const pages = { 'www/index.html': '' };
  assert.equal((await after(t, [[pages, { static: 'www' }], [{ ...pages, ...NODE }]])).start, 'site www');
  const program = { ...HANDLER, 'run.sh': '#!/bin/sh' };
  assert.equal((await after(t, [[program, { entry: 'run.sh' }], [program]])).start, 'run.sh');
});

test('a flag or a declaration changes the start', async (t) => {
  const both = { ...NODE, ...HANDLER };
  const loose = { 'a.js': 'exports.aHandler = (event) => 1;' };
  const declared = { ...both, 'fsched.json': '{"serve": "node server.js"}' };
  for (const [steps, expected] of [
    [[[NODE], [both, { handler: 'index.handler' }]], 'index.js:handler'],
    [[[both], [both, { port: 3000 }]], 'npm start'],
    [[[NODE], [{ ...both, ...PROCFILE }]], 'node web.js'],
    [[[PAGE], [{ ...PAGE, ...both }]], 'npm start'],
    [[[loose], [{ ...loose, ...PROCFILE }]], 'node web.js'],
    [[[{ ...loose, ...PROCFILE }, { handler: 'a.aHandler' }], [{ ...loose, ...PROCFILE }]], 'a.js:aHandler'],
    [[[PROCFILE, { serve: 'node web.js -v' }], [PROCFILE]], 'node web.js'],
    [[[{ ...NODE, ...PROCFILE }], [{ ...NODE, 'web.js': '' }]], 'npm start'],
    [[[declared], [both]], 'index.js:handler'],
  ] as const)
    assert.equal((await after(t, steps)).start, expected, JSON.stringify(steps));
});

test('a server whose entry point is gone gives way to a real handler, but not to a doubtful one', async (t) => {
  assert.equal((await after(t, [[NODE], [HANDLER]])).start, 'index.js:handler');
  assert.equal(
    (await after(t, [[NODE], [{ 'index.js': 'module.exports = async (fastify) => {};' }]])).start,
    'BAD_REQUEST',
  );
});

test('neither a kept directory nor a change of kind publishes the source of a server', async (t) => {
  const pages = { 'app/index.html': '' };
  const kept: Step = [pages, { static: 'app' }];
  assert.equal(
    (await after(t, [kept, [{ ...pages, 'app/main.py': FLASK['shop/app.py'] }]])).start,
    'BAD_REQUEST',
  );
  assert.equal((await after(t, [kept, [{ ...pages, 'app/a.css': '', 'notes.py': '' }]])).start, 'site app');
  const handler: Step = [{ ...PAGE, 'lib/a.js': HANDLER['index.js'] }];
  assert.equal((await after(t, [handler, [{ ...PAGE, 'lib/a.js': 'wrap(exports);' }]])).start, 'BAD_REQUEST');
  assert.equal((await after(t, [handler, [PAGE]])).start, 'site .');
});

test('a runtime of another language ends the keeping of a handler', async (t) => {
  const own = { 'index.js': 'exports.run = (event) => 1;' };
  const both = { ...own, 'b.py': 'def handler(event): pass' };
  assert.equal((await after(t, [[own], [both, { runtime: 'python3' }]])).start, 'b.py:handler');
});

test('a derived command follows the new code, although another candidate leads', async (t) => {
  const built = { ...NODE, 'package.json': '{"scripts": {"start": "node server.js", "build": "a"}}' };
  const { start, settings } = await after(t, [[built], [{ ...NODE, ...HANDLER }]]);
  assert.equal(start, 'npm start');
  assert.equal(settings.build, undefined);
});

test("a command that was copied from the Dockerfile's does not change with that file", async (t) => {
  const running = (argument: string) => ({ ...MAIN, Dockerfile: `FROM a\nCMD node server.js ${argument}` });
  const { start } = await after(t, [[running('a'), { serve: 'node server.js a' }], [running('b')]]);
  assert.equal(start, 'node server.js a');
});

test('a server whose application is gone does not move to one of several others', async (t) => {
  const app = FLASK['shop/app.py'];
  const moved = { 'requirements.txt': 'gunicorn', 'blog/app.py': app };
  assert.match(String((await after(t, [[FLASK], [moved]])).start), / blog\.app:app$/);
  assert.equal((await after(t, [[FLASK], [{ ...moved, ...GO }]])).start, 'BAD_REQUEST');
});
