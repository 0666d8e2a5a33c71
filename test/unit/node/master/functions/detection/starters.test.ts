import assert from 'node:assert/strict';
import { test } from 'node:test';
import { detectIn } from '../../../../../support/detection.ts';
import { memoryFiles } from '../../../../../support/memory-files.ts';

async function outcomeOf(files: Record<string, string | object>): Promise<string> {
  const texts = Object.entries(files).map(([path, each]) => [
    path,
    typeof each === 'string' ? each : JSON.stringify(each),
  ]);
  const found = await detectIn(memoryFiles(Object.fromEntries(texts)));
  return found.ok ? String(found.value.config.serve ?? found.value.chosen?.kind) : found.error;
}

test("NestJS's production script runs, unless its command line is installed for production", async () => {
  const scripts = { build: 'nest build', start: 'nest start', 'start:prod': 'node dist/main' };
  assert.equal(await outcomeOf({ 'package.json': { scripts } }), 'npm run start:prod');
  assert.equal(await outcomeOf({ 'package.json': { scripts }, Dockerfile: '' }), 'npm start');
  const dependencies = { '@nestjs/cli': '11' };
  assert.equal(await outcomeOf({ 'package.json': { scripts, dependencies } }), 'npm start');
});

test("SvelteKit's server learns the scheme, and another adapter is named", async () => {
  const withAdapter = (name: string, more = {}) =>
    outcomeOf({
      'package.json': {
        scripts: { build: 'vite build', ...more },
        devDependencies: { '@sveltejs/kit': '2', [`@sveltejs/adapter-${name}`]: '1' },
      },
    });
  assert.match(await withAdapter('node'), /^PROTOCOL_HEADER=.*x-forwarded-proto} node build$/);
  assert.match(await withAdapter('node', { start: 'node build' }), /^PROTOCOL_HEADER=.* npm start$/);
  assert.match(await withAdapter('auto'), /adapter-auto builds no server .* install @sveltejs\/adapter-node/);
  assert.match(await withAdapter('static'), /--static build/);
});

test("other platforms' functions are named as unsupported", async () => {
  const azure = { 'host.json': {}, 'function_app.py': 'app = func.FunctionApp()' };
  assert.match(await outcomeOf(azure), /^Azure Functions are not supported/);
  const index = 'module.exports = async function (context, req) { context.res = {} }';
  assert.match(
    await outcomeOf({ 'host.json': {}, 'hello/function.json': {}, 'hello/index.js': index }),
    /^Azure Functions are not supported/,
  );
  assert.match(await outcomeOf({ 'app.py': 'from chalice import Chalice' }), /^Chalice is not supported/);
  assert.match(
    await outcomeOf({ 'api/index.py': 'class handler(BaseHTTPRequestHandler):\n  pass' }),
    /^Python functions in api\/ are not supported.* api\.index as m/,
  );
  const listener = "addEventListener('fetch', (event) => event.respondWith(new Response()))";
  assert.match(await outcomeOf({ 'a.js': listener }), /^a\.js has the service worker format/);
  assert.match(await outcomeOf({ 'README.md': '', 'src/index.js': listener }), /service worker format/);
  assert.equal(await outcomeOf({ 'host.json': {}, 'a.py': 'def handler(event): pass' }), 'handler');
  assert.equal(
    await outcomeOf({ 'function.json': {}, 'a.py': 'def handler(event): pass', 'index.html': '' }),
    'handler',
  );
});
