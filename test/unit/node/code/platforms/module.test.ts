import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readProject, serveProject } from '../../../../support/fetch-project.ts';

const MAIN = 'dist/server/server.js';
const BUILT = {
  [MAIN]: { default: { fetch: () => new Response('rendered') } },
  'dist/client/a.js': 'script',
};

test("a directory's files and rules precede the module, which gets every other path", async (t) => {
  const rules = { 'dist/client/_redirects': '/old /new 301', 'dist/client/_headers': '/a.js\n X-A: 1' };
  const { get, send } = await serveProject(t, MAIN, { ...BUILT, ...rules }, './dist/client/');
  assert.equal(await get('/a.js'), '200 script');
  assert.equal((await send('/a.js')).headers['x-a'], '1');
  assert.equal(await get('/old'), '301 /new');
  for (const path of ['/', '/_headers', '/../server/server.js', '/..%2Fserver/server.js'])
    assert.equal(await get(path), '200 rendered', path);
  assert.equal(await get('/', {}, 'POST', 'a'), '200 rendered');
});

test("a directory with the server's code, a missing one, and one beside a platform's project are refused", async () => {
  const files = {
    ...BUILT,
    [MAIN]: 'import "./lib"; import manifest from "../client/manifest.json"; export default a',
    'dist/server/lib.js': 'import "./server.js"; const routes = () => import(`./assets/routes.js`)',
    'dist/server/assets/routes.js': '',
    'dist/client/manifest.json': {},
  };
  const errorOf = async (directory: string, target = MAIN) => {
    const read = await readProject(target, files, false, {}, directory);
    return read.ok ? '' : read.error;
  };
  assert.equal(await errorOf('dist/client'), '');
  for (const directory of ['.', './', 'dist', './dist//server/'])
    assert.match(
      await errorOf(directory),
      /^visitors could download .*"dist\/server\/server\.js"/,
      directory,
    );
  assert.match(await errorOf('dist/server/assets'), /^visitors could download .*assets\/routes\.js/);
  assert.match(await errorOf('build'), /^the bundle has no "build\/"/);
  assert.match(await errorOf('dist/client', 'api'), /^--static goes only with a Fetch module/);
});

test('an import of a directory leads to its index', async () => {
  for (const index of ['index.js', 'index.ts']) {
    const files = { [MAIN]: 'import "../client/db"; export default a', [`dist/client/db/${index}`]: '' };
    const read = await readProject(MAIN, files, false, {}, 'dist/client');
    assert.match(read.ok ? 'accepted' : read.error, /^visitors could download .*db\/index/, index);
  }
});
