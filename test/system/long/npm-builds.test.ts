import assert from 'node:assert/strict';
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { searchPathOf } from '../../../node/base/os/search-path.ts';
import { directoryWith, type FileContents } from '../../support/builders/directories.ts';
import { buildOf } from '../../support/builds.ts';
import { PASSWORD, startRegistry, tarball } from '../../support/package-registry.ts';

async function setUp(t: TestContext) {
  const registry = await startRegistry(t);
  await registry.addTarball('leaf', '1.0.0');
  await registry.addTarball('top', '1.0.0', {
    dependencies: { leaf: '^1' },
    bin: { top: 'index.js' },
    scripts: { postinstall: 'node -p "process.execPath + [process.env.TOKEN]" > built-with' },
  });
  const HOME = directoryWith(t, {
    '.npmrc': `registry=http://${registry.host}/\n//${registry.host}/:_authToken=\${TOKEN}`,
  });
  const options = {
    searchPath: searchPathOf(process.env),
    env: { HOME, TOKEN: PASSWORD },
    runtimes: { node: { executable: process.execPath, platform: 'node' } },
  };
  const build = (json: object, files: FileContents = {}) =>
    buildOf(t, 'node', { 'package.json': JSON.stringify(json), ...files }, options);
  return { registry, build };
}

const load = (environment: string, name: string): unknown => createRequire(join(environment, 'app.js'))(name);

describe('a Node build', () => {
  test("a Node build installs the locked production packages from any mirror, with the function's Node", async (t) => {
    const first = await setUp(t);
    const second = await setUp(t);
    const json = {
      dependencies: { top: '^1' },
      devDependencies: { absent: '1' },
      scripts: { prepare: 'exit 1' },
    };
    const lock = await first.build(json).resolve();
    assert.equal(await second.build(json).resolve(), lock);
    await second.registry.addTarball('leaf', '1.1.0');
    const environment = await second.build(json).install(lock);
    const modules = join(environment, 'node_modules');
    assert.equal(load(environment, 'leaf'), '1.0.0');
    assert.deepEqual(readdirSync(modules).sort(), ['.bin', 'leaf', 'top']);
    assert.equal(readlinkSync(join(modules, '.bin/top')), '../top/index.js');
    assert.equal(readFileSync(join(modules, 'top/built-with'), 'utf8'), `${process.execPath}\n`);
  });

  test('a Node build honours package-lock.json and copies local packages', async (t) => {
    const { registry, build } = await setUp(t);
    await registry.addTarball('leaf', '1.1.0');
    const json = {
      dependencies: { lib: 'file:lib', packed: 'file:packed.tgz' },
      devDependencies: { absent: '1' },
    };
    const lib = { name: 'lib', version: '1.0.0', dependencies: { leaf: '^1', inner: 'file:../inner' } };
    const packages = {
      '': json,
      lib,
      inner: { version: '1.0.0' },
      'node_modules/lib': { resolved: 'lib', link: true },
      'node_modules/inner': { resolved: 'inner', link: true },
      'node_modules/leaf': { version: '1.0.0' },
      'node_modules/absent': { version: '1.0.0', dev: true },
    };
    const files = {
      'package-lock.json': JSON.stringify({ lockfileVersion: 3, packages }),
      'lib/package.json': JSON.stringify(lib),
      'lib/index.js': "module.exports = ['leaf', 'inner', 'packed'].map((name) => require(name));",
      'inner/package.json': '{"name": "inner", "version": "1.0.0"}',
      'inner/index.js': "module.exports = 'inner';",
      'packed.tgz': await tarball('packed', '5.0.0'),
    };
    const lock = await build(json, files).resolve();
    assert.doesNotMatch(lock, /fsched-files/);
    assert.deepEqual(load(await build(json, files).install(lock), 'lib'), ['1.0.0', 'inner', '5.0.0']);
    assert.notEqual(await build(json, { ...files, 'inner/index.js': '' }).resolve(), lock);
  });

  test('a Node build prefers workspace members to the registry, and obeys dev dependency versions', async (t) => {
    const { registry, build } = await setUp(t);
    await registry.addTarball('leaf', '1.1.0');
    const json = { workspaces: ['p/*'], dependencies: { top: '*' }, devDependencies: { leaf: '1.0.0' } };
    const files = {
      'p/top/package.json': JSON.stringify({ name: 'top', version: '1.0.0', dependencies: { leaf: '^1' } }),
      'p/top/index.js': "module.exports = ['local', require('leaf')];",
    };
    assert.deepEqual(load(await build(json, files).install(), 'top'), ['local', '1.0.0']);
    await assert.rejects(
      build({ ...json, dependencies: { top: '^2' } }, files).resolve(),
      /top@\^2 from the registry/,
    );
  });

  test('a Node build keeps the password in a dependency URL out of the lock file', async (t) => {
    const { build } = await setUp(t);
    const { registry } = await setUp(t);
    const app = build({
      dependencies: { leaf: `http://user:${PASSWORD}@${registry.host}/leaf/-/leaf-1.0.0.tgz` },
    });
    const lock = await app.resolve();
    assert.ok(!lock.includes(PASSWORD));
    assert.equal(load(await app.install(lock), 'leaf'), '1.0.0');
  });

  test('a Node build explains failures', async (t) => {
    const { build } = await setUp(t);
    await assert.rejects(
      build({ dependencies: { absent: '1' } }).resolve(),
      /404.*absent.*npm exited with status 1/s,
    );
    await assert.rejects(
      build({ dependencies: { leaf: '1' } }, { 'package-lock.json': '{' }).resolve(),
      /cannot parse package-lock\.json/,
    );
  });
});
