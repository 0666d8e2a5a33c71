import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { javascript } from '../../../../../node/code/runtimes/javascript/runtime.ts';
import { python } from '../../../../../node/code/runtimes/python/runtime.ts';
import { virtualEnvironmentOf } from '../../../../../node/code/runtimes/python/virtual-environment.ts';
import { addEntries } from '../../../../../node/worker/workspace/entries.ts';
import { entriesBelow } from '../../../../../node/worker/workspace/virtual-environment.ts';
import { scratch } from '../../../../support/builders/directories.ts';

const SITE = 'lib/python3.13/site-packages';
const installed = { executable: '/venv/bin/python', platform: 'cpython-313-x86_64', version: '3.13.1' };
const environment = (changes: object) =>
  virtualEnvironmentOf({
    directory: '/env',
    installed,
    baseExecutable: '/usr/bin/python3',
    codeDirectory: '/code',
    packages: null,
    hasNodePackages: false,
    project: null,
    ...changes,
  });
const textOf = (changes: object, path: string): string => Object(environment(changes).get(path)).text;

test("the node's packages are visible only on request, and after the function's layers", () => {
  for (const [changes, hasSystemSite, added, moved] of [
    [{}, false, [], []],
    [{ hasNodePackages: true, baseExecutable: installed.executable }, true, [], []],
    [{ hasNodePackages: true }, false, [`/venv/${SITE}`], []],
    [
      { hasNodePackages: true, layers: ['/opt'] },
      false,
      ['/opt', `/venv/${SITE}`],
      ['/opt', `/venv/${SITE}`],
    ],
  ] as const) {
    const lines = textOf(changes, `${SITE}/fsched.pth`).split('\n');
    const pathsOf = (call: string) =>
      lines.filter((line) => line.includes(call)).map((line) => line.split('"')[1]);
    assert.deepEqual([pathsOf('addsitedir'), pathsOf('remove')], [added, moved]);
    assert.match(textOf(changes, 'pyvenv.cfg'), new RegExp(`system-site-packages = ${hasSystemSite}\n`));
  }
});

test('PyPy and free-threaded Python have their own library directories', () => {
  for (const [platform, library] of [
    ['pypy313-pp73', 'pypy3.13'],
    ['cpython-313t-x86_64', 'python3.13t'],
  ])
    assert.ok(
      environment({ installed: { ...installed, platform } }).has(`lib/${library}/site-packages/fsched.pth`),
    );
});

test('a project gets metadata unless its build backend has written some', () => {
  const project = { name: 'My-App', version: null, roots: [], entryPoints: new Map() };
  const hasMetadata = (entry: string) =>
    environment({
      project,
      packages: { directory: '/p', entries: ['other-1.dist-info', entry], commands: [] },
    }).has(`${SITE}/my_app-0+unknown.dist-info/METADATA`);
  assert.deepEqual(['my_app', 'my_app-2.dist-info'].map(hasMetadata), [true, false]);
});

test('at most 128 commands are linked, and none replaces the interpreter', () => {
  const commands = ['python', ...Array.from({ length: 128 }, (_, at) => `c${at + 2}`)];
  const entries = environment({ packages: { directory: '/p', entries: [], commands } });
  assert.deepEqual(
    ['python', 'c128', 'c129'].map((name) => entries.get(`bin/${name}`)),
    [{ target: '/usr/bin/python3' }, { target: '/p/bin/c128' }, undefined],
  );
});

test("another interpreter finds the packages after its own, and runs the function's sitecustomize", async () => {
  using root = scratch({
    'p/dependency.py': '',
    'p/json.py': 'raise Exception',
    'own/sitecustomize.py': 'print(1)',
  });
  const packages = { directory: root.at('p'), entries: [], commands: [] };
  await addEntries(
    entriesBelow('env', environment({ directory: root.at('env'), packages, hasFallbacks: true })),
    { access: {} },
    { directory: root.at('.'), owner: null, kill: new AbortController().signal },
  );
  const { stdout, stderr } = spawnSync('/usr/bin/python3', ['-Bc', 'import json, dependency'], {
    env: { PYTHONPATH: `${root.at('env/fallback')}:${root.at('own')}` },
    encoding: 'utf8',
  });
  assert.deepEqual([stdout, stderr], ['1\n', '']);
});

test('the search paths have their fallbacks from revision 4', () => {
  const layers = { directory: '/opt', packages: ['/opt/p'] };
  const code = { codeDirectory: '/code', environmentDirectory: null, virtualEnvironment: '/env', layers };
  const pathsAt = (revision: number) => [
    python.scriptCommand({ ...installed, runtime: 'python' }, { ...code, revision }).variables.PYTHONPATH,
    javascript.scriptCommand({ ...installed, runtime: 'node' }, { ...code, revision }).variables.NODE_PATH,
  ];
  assert.deepEqual(pathsAt(3), [undefined, '/opt/p']);
  assert.deepEqual(pathsAt(4), ['/env/fallback', '/opt/p:/code/node_modules']);
});
