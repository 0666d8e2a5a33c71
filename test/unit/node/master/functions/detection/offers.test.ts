import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Candidate } from '../../../../../../node/master/functions/detection/candidate.ts';
import { flagsOf, isOffer } from '../../../../../../node/master/functions/detection/candidate.ts';
import { candidatesOf } from '../../../../../../node/master/functions/detection/detect.ts';
import { guessOf, isOriginOf } from '../../../../../../node/master/functions/detection/explain.ts';
import { detectIn } from '../../../../../support/detection.ts';
import { memoryFiles } from '../../../../../support/memory-files.ts';

const json = JSON.stringify;
const bundled = (name: string, more = {}) =>
  json({ scripts: { build: 'b' }, devDependencies: { [name]: '1' }, ...more });
const offersIn = async (files: Record<string, string>) =>
  (await candidatesOf(memoryFiles(files), {}, 4)).filter(isOffer).map(flagsOf);
const GO = { 'go.mod': 'module shop', 'go.sum': '', 'main.go': 'package main\nfunc main() {}' };

test("a package's other scripts and its program are offered, but no development server", async () => {
  const scripts = { start: 'node a', 'start:prod': 'node b', serve: 'vite', lint: 'c' };
  assert.deepEqual(await offersIn({ 'package.json': json({ scripts }) }), ["--serve 'npm run start:prod'"]);
  assert.deepEqual(await offersIn({ 'package.json': json({ bin: { a: './cli.js' } }) }), [
    "--serve 'node cli.js'",
  ]);
  assert.deepEqual(await offersIn({ 'package.json': json({ bin: 'a; b' }) }), []);
  assert.deepEqual(await offersIn({ 'package.json': json({ bin: 'a.sh' }) }), []);
  assert.deepEqual(await offersIn({ ...GO, 'package.json': json({ bin: 'cli.js' }) }), []);
});

test('a project of Yarn 2 or newer is offered with its own installation', async () => {
  const [offer] = await offersIn({
    'package.json': json({ scripts: { start: 'node a', build: 'b' } }),
    'yarn.lock': '__metadata:',
  });
  assert.match(String(offer), /cli-dist@4 yarn install .* yarn run build' --serve 'npm start'$/);
});

test("a bundler's output is offered as a site, unless the project has a server", async () => {
  const siteIn = async (manifest: string, files = {}) =>
    /--static (\S+)/.exec((await offersIn({ 'package.json': manifest, ...files })).join())?.[1];
  assert.equal(await siteIn(bundled('react-scripts')), 'build');
  assert.equal(
    await siteIn(bundled('webpack'), { 'webpack.config.js': "path: path.resolve(__dirname, 'www')" }),
    'www',
  );
  assert.equal(await siteIn(bundled('next'), { 'next.config.js': "{ output: 'export' }" }), 'out');
  const projects = { shop: { architect: { build: { builder: '@angular/build:application' } } } };
  assert.equal(
    await siteIn(bundled('@angular/cli'), { 'angular.json': json({ projects }) }),
    'dist/shop/browser',
  );
  assert.equal(await siteIn(bundled('next')), undefined);
  assert.equal(await siteIn(bundled('vite')), undefined);
  assert.equal(await siteIn(bundled('webpack', { dependencies: { express: '5' } })), undefined);
  assert.equal(await siteIn(bundled('webpack'), { Dockerfile: 'FROM a\nCMD node a.js' }), undefined);
});

test('a server in a subdirectory is offered with the front end beside it', async () => {
  const web = { 'ui/package.json': bundled('webpack') };
  const pages = '(cd ui && npm install --include=dev && npm run build && rm -rf node_modules)';
  assert.deepEqual(
    await offersIn({ ...web, 'api/go.mod': '', 'api/go.sum': '', 'api/main.go': GO['main.go'] }),
    [`--build '${pages} && (cd api && go build -o bin/server .)' --serve 'cd api && bin/server'`],
  );
  const api = { 'api/package.json': json({ scripts: { start: 'node a' } }) };
  assert.deepEqual(await offersIn(api), [
    "--build '(cd api && npm install --include=dev)' --serve 'cd api && npm start'",
  ]);
  assert.deepEqual(
    await offersIn({ ...api, 'package.json': json({ workspaces: ['api'], scripts: { build: 'b' } }) }),
    ["--build 'npm run build' --serve 'cd api && npm start'"],
  );
  assert.match((await offersIn(web)).join(), /--static ui\/dist /);
  assert.deepEqual(await offersIn({ 'docs/package.json': api['api/package.json'] }), []);
});

test('an offer is never chosen, and one that adds nothing or is too long is left out', async () => {
  const refused = await detectIn(memoryFiles({ 'a.txt': '', 'docker/Dockerfile': 'FROM a\nCMD node a.js' }));
  assert.match(refused.ok ? '' : refused.error, /or deploy with --serve 'node a.js'/);
  assert.deepEqual(await offersIn({ ...GO, Dockerfile: 'FROM a\nCMD /shop' }), []);
  assert.deepEqual(await offersIn({ ...GO, Dockerfile: `FROM a\nCMD ["/shop", "${'a'.repeat(5000)}"]` }), []);
});

test('a corrected command is still checked, and keeps the warning about migrations', async () => {
  const files = memoryFiles({ 'manage.py': '', 'shop/wsgi.py': '', 'requirements.txt': 'gunicorn' });
  const usual = 'gunicorn --bind 127.0.0.1:$PORT --threads 8 shop.wsgi:application';
  const resultOf = async (config: { serve: string; release?: string }) => {
    const found = await detectIn(files, config);
    assert.ok(found.ok);
    const { candidates, chosen, warnings } = found.value;
    return {
      isChecked: guessOf(candidates, chosen) !== undefined,
      warns: warnings.join().includes('--release'),
    };
  };
  assert.deepEqual(await resultOf({ serve: `cp a b && ${usual}` }), { isChecked: true, warns: true });
  assert.deepEqual(await resultOf({ serve: usual, release: 'r' }), { isChecked: true, warns: false });
  assert.deepEqual(await resultOf({ serve: `${usual}2` }), { isChecked: false, warns: false });
});

test("GoReleaser's program is offered, and other programs stay offered beside a given build", async () => {
  const released = {
    ...GO,
    'examples/base/main.go': '',
    '.goreleaser.yml': 'builds:\n  - main: ./examples/base/main.go',
  };
  assert.deepEqual(await offersIn(released), [
    "--build 'go build -o bin/server ./examples/base' --serve bin/server",
  ]);
  const found = await detectIn(memoryFiles(GO), { build: 'make', serve: 'bin/server' });
  assert.ok(found.ok);
  assert.match(
    String(guessOf(found.value.candidates, found.value.chosen, [], 'make')?.others[0]?.flags),
    /go build/,
  );
});

test('a script with a port is offered although its server is not known', async () => {
  const script = 'parser.add_argument("--port")\nif __name__ == "__main__":\n  pass';
  const refused = await detectIn(memoryFiles({ 'Shop.py': script, 'b.py': '' }));
  assert.match(refused.ok ? '' : refused.error, /--serve 'python Shop.py --port=\$PORT'/);
});

test('a migration script is named unless something runs it', async () => {
  const warns = async (scripts: object, config = {}) => {
    const files = memoryFiles({
      'a.js': '',
      'package.json': json({ scripts: { start: 'node a', migrate: 'm', ...scripts } }),
    });
    const found = await detectIn(files, config);
    return found.ok && found.value.warnings.join().includes("--release 'npm run migrate'");
  };
  assert.equal(await warns({}), true);
  assert.equal(await warns({}, { serve: 'npm start' }), true);
  assert.equal(await warns({}, { release: 'r' }), false);
  assert.equal(await warns({ prestart: 'npm run migrate' }), false);
});

test('pages in a usual subdirectory are offered, unless a file there may be private', async () => {
  assert.deepEqual(await offersIn({ 'www/index.html': '', 'README.md': '' }), ['--static www']);
  assert.deepEqual(await offersIn({ 'www/index.html': '', 'www/login.php': '' }), []);
});

test("a Go module's build script is not its program", async () => {
  const files = { ...GO, 'main.go': `//go:build tools\n${GO['main.go']}`, 'cmd/a/main.go': GO['main.go'] };
  const firstOf = async (more: object) =>
    (await candidatesOf(memoryFiles({ ...files, ...more }), {}, 4)).map(flagsOf)[0];
  assert.match(String(await firstOf({})), /\.\/cmd\/a/);
  assert.equal(await firstOf({ Dockerfile: '' }), '--dockerfile Dockerfile');
});

test('a corrected command counts as a guess, so its first request is checked', () => {
  const server = (serve: string, evidence: Candidate['evidence'] = 'given'): Candidate => ({
    kind: 'server',
    evidence,
    source: '',
    settings: { serve },
  });
  const origin = server('a --port=$PORT', 'imageSteps');
  const given = ['a serve --port=$PORT', 'bash ./go.sh', 'a mail --port=$PORT', 'bash go.sh'];
  assert.deepEqual(
    given.map((each) => isOriginOf(origin, server(each))),
    [true, true, false, false],
  );
  assert.equal(isOriginOf(server('a', 'startScript'), server('bash ./go.sh')), false);
});

test('a function with a volume is offered no site, which could not have it', async () => {
  const files = memoryFiles({ 'www/index.html': '' });
  assert.ok((await candidatesOf(files, {}, 4)).some(isOffer));
  assert.ok(!(await candidatesOf(files, { volumes: ['a:/data'] }, 4)).some(isOffer));
});

const GUARDED = 'import core\nif __name__ == "__main__":\n  core.go()\n';

test('a top-level Python script is offered if no server is evident, those that name a port first', async () => {
  assert.deepEqual(await offersIn({ 'a.py': GUARDED, 'b.py': `${GUARDED}  go(port=1)`, 'c.py': '' }), [
    "--serve 'python b.py'",
    "--serve 'python a.py'",
  ]);
  const guessed = `def main():\n  site = Flask(1)\n  site.run(port=1)\n${GUARDED}`;
  assert.deepEqual(await offersIn({ 'shop.py': guessed }), ["--serve 'python shop.py'"]);
});

test('no such script is offered beside an evident server, with a debugger, or a second time', async () => {
  const cases: Record<string, string>[] = [
    { ...GO, 'a.py': GUARDED },
    { 'setup.py': GUARDED, 'test_a.py': GUARDED, 'tools/a.py': GUARDED },
    { 'a.py': `${GUARDED}  site.run(debug=True)` },
    { 'a.py': GUARDED, 'core.py': 'import flask\ndef go():\n  app.run(debug=True)' },
    { 'a.py': `import flask\n${GUARDED}  app.run(port=81)` },
  ];
  for (const files of cases) assert.deepEqual(await offersIn(files), [], json(files));
});

test("a release command does not hide a warning that quotes Cargo's --release", async () => {
  const files = memoryFiles({
    'Cargo.toml': '[package]\nname = "shop"\n[dependencies]\naxum = "0.8"',
    'src/main.rs': 'fn main() {}',
    'web/package.json': json({ scripts: { build: 'vite build' }, devDependencies: { vite: '7' } }),
  });
  const found = await detectIn(files, { release: 'r' });
  assert.ok(found.ok);
  assert.deepEqual(
    found.value.notes.map(({ topic }) => topic),
    ['build'],
  );
  assert.match(found.value.warnings.join(), /cargo build --release/);
});
