import assert from 'node:assert/strict';
import { test } from 'node:test';
import { flagsOf, isOffer } from '../../../../../../node/master/functions/detection/candidate.ts';
import { candidatesOf } from '../../../../../../node/master/functions/detection/detect.ts';
import { guessOf } from '../../../../../../node/master/functions/detection/explain.ts';
import { detectIn } from '../../../../../support/detection.ts';
import { memoryFiles } from '../../../../../support/memory-files.ts';

const json = JSON.stringify;
const bundled = (name: string, more = {}) =>
  json({ scripts: { build: 'b' }, devDependencies: { [name]: '1' }, ...more });
const offersIn = async (files: Record<string, string>) =>
  (await candidatesOf(memoryFiles(files), {})).filter(isOffer).map(flagsOf);
const GO = { 'go.mod': 'module shop', 'go.sum': '', 'main.go': 'package main\nfunc main() {}' };

test("a package's other scripts are offered, but no development server", async () => {
  const scripts = { start: 'node a', 'start:prod': 'node b', serve: 'vite', lint: 'c' };
  assert.deepEqual(await offersIn({ 'package.json': json({ scripts }) }), ["--serve 'npm run start:prod'"]);
  assert.deepEqual(await offersIn({ ...GO, 'package.json': json({ scripts }) }), []);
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
});

test('an offer is never chosen', async () => {
  const refused = await detectIn(memoryFiles({ 'package.json': json({ scripts: { serve: 'node a' } }) }));
  assert.match(refused.ok ? '' : refused.error, /or deploy with --serve 'npm run serve'/);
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

test('other programs stay offered beside a given build', async () => {
  const found = await detectIn(memoryFiles(GO), { build: 'make', serve: 'bin/server' });
  assert.ok(found.ok);
  assert.match(
    String(guessOf(found.value.candidates, found.value.chosen, [], 'make')?.others[0]?.flags),
    /go build/,
  );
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

test("a Go module's build script is not its program", async () => {
  const files = { ...GO, 'main.go': `//go:build tools\n${GO['main.go']}`, 'cmd/a/main.go': GO['main.go'] };
  const firstOf = async (more: object) =>
    (await candidatesOf(memoryFiles({ ...files, ...more }), {})).map(flagsOf)[0];
  assert.match(String(await firstOf({})), /\.\/cmd\/a/);
  assert.equal(await firstOf({ Dockerfile: '' }), '--dockerfile Dockerfile');
});

test('a function with a volume is offered no site, which could not have it', async () => {
  const files = memoryFiles({ 'package.json': bundled('react-scripts') });
  assert.ok((await candidatesOf(files, {})).some(isOffer));
  assert.ok(!(await candidatesOf(files, { volumes: ['a:/data'] })).some(isOffer));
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
    found.value.remarks.map(({ code }) => code),
    ['build'],
  );
  assert.match(found.value.warnings.join(), /cargo build --release/);
});
