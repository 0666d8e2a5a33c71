import assert from 'node:assert/strict';
import { test } from 'node:test';
import { detectDependencies } from '../../../../../node/code/environments/detect.ts';
import { bundleOf, detect } from './detection.ts';

type Files = Record<string, string>;

const needsBuild = async (files: Files): Promise<boolean> => (await detect(files)) !== null;
const wheel = (name: string, directory = 'python', file = 'METADATA'): Files => ({
  [`.fsched-layers/${directory}/${name}.dist-info/${file}`]: '',
});
const module = (name: string, version?: string, directory = 'nodejs'): Files => ({
  [`.fsched-layers/${directory}/node_modules/${name}/package.json`]: JSON.stringify({ version }),
});

test("a layer's Python package satisfies a requirement that allows its version", async () => {
  const site = 'python/lib/python3.13/site-packages';
  const cases: [string, Files, boolean][] = [
    ['My-Lib==1.2', wheel('my_lib-1.2.0'), false],
    ['a>=1\nb', { ...wheel('a-1.5', site), 'b-1.dist-info/METADATA': '' }, false],
    ['a==2rc1', wheel('a-2rc1'), false],
    ['a==2rc1', wheel('a-2rc1+cpu'), false],
    ['a==2rc1', wheel('a-2rc2'), true],
    ['a>=2', wheel('a-2.1rc1'), false],
    ['a', { 'another-folder/python/a-1.dist-info/METADATA': '' }, true],
    [
      'a @ https://example.com/a.whl',
      { ...wheel('a-1'), ...wheel('a-1', 'python', 'direct_url.json') },
      false,
    ],
    ['a @ https://example.com/a.whl', wheel('a-1'), true],
    ['a==2', wheel('a-1'), true],
    ['a==2', wheel('a-1.post1'), true],
    ['a==2rc1', wheel('a-1'), true],
    ['a==2', { ...wheel('a-2'), ...wheel('a-1', site) }, true],
    ['a\nb', wheel('a-1'), true],
    ['a\nb==2; python_version > "3"', { ...wheel('a-1'), ...wheel('b-1') }, true],
    ['a', wheel('a-1', 'python/not-searched'), true],
    ['a', { '.fsched-layers/python/a.py': '' }, true],
  ];
  for (const [text, files, expected] of cases)
    assert.equal(await needsBuild({ 'requirements.txt': text, ...files }), expected, text);
});

test("a layer's Node package satisfies a dependency that allows its version", async () => {
  const url = 'github:team/a';
  const installedFrom = {
    '.fsched-layers/nodejs/package.json': JSON.stringify({ dependencies: { a: url } }),
  };
  const cases: [Files, Files, boolean][] = [
    [{ '@team/a': '^1.0.0' }, module('@team/a', '1.2.0'), false],
    [{ a: '*', b: '1' }, { ...module('a'), 'node_modules/b/package.json': '{}' }, false],
    [{ a: 'file:../layer/a' }, module('a'), false],
    [{ a: url }, { ...module('a', '1.0.0'), ...installedFrom }, false],
    [{ a: url }, module('a', '1.0.0'), true],
    [{ a: 'file:a' }, { ...module('a', '1.0.0'), 'a/package.json': '{}' }, true],
    [{ a: '2.0.0' }, module('a', '1.0.0'), true],
    [{ a: '2.0.0' }, module('a'), true],
    [
      { a: '2' },
      { ...module('a', '1.0.0'), '.fsched-layers/nodejs/package.json': '{"dependencies": {"a": "2"}}' },
      true,
    ],
    [{ a: '2' }, { ...module('a', '2.0.0'), ...module('a', '1.0.0', 'nodejs/node22') }, true],
    [{ a: '1', b: '1' }, module('a', '1.0.0'), true],
  ];
  for (const [dependencies, files, expected] of cases) {
    const manifest = JSON.stringify({ dependencies });
    assert.equal(await needsBuild({ 'package.json': manifest, ...files }), expected, manifest);
  }
});

test("a layer's package must have the locked version", async () => {
  const python = {
    'pyproject.toml': '[project]\nname = "app"\nversion = "1"\ndependencies = ["a"]',
    'uv.lock': 'version = 1\n[[package]]\nname = "a"\nversion = "1.1"',
  };
  assert.equal(await needsBuild({ ...python, ...wheel('a-1.1') }), false);
  assert.equal(await needsBuild({ ...python, ...wheel('a-1.0') }), true);
  const node = {
    'package.json': '{"dependencies": {"a": "1"}}',
    'package-lock.json': '{"packages": {"node_modules/a": {"version": "1.1.0"}}}',
  };
  assert.equal(await needsBuild({ ...node, ...module('a', '1.1.0') }), false);
  assert.equal(await needsBuild({ ...node, ...module('a', '1.0.0') }), true);
});

test('a package with programs is installed for a start script, which may run them', async () => {
  const files = bundleOf({
    'requirements.txt': 'a',
    ...wheel('a-1'),
    ...wheel('a-1', 'python', 'entry_points.txt'),
    'package.json': '{"dependencies": {"a": "1"}}',
    '.fsched-layers/nodejs/node_modules/a/package.json': '{"version": "1.0.0", "bin": "a.js"}',
  });
  for (const [runtime, source] of [
    ['python', 'app.py'],
    ['node', 'app.mjs'],
  ] as const)
    for (const entry of [source, 'run.sh']) {
      const found = await detectDependencies(files, { runtime, entry });
      assert.equal(found.ok && found.value !== null, entry === 'run.sh', entry);
    }
});
