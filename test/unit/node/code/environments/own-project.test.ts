import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readOwnProject, scriptsOf } from '../../../../../node/code/manifests/python/own-project.ts';
import {
  type Contents,
  virtualEnvironmentOf,
} from '../../../../../node/code/runtimes/python/virtual-environment.ts';

const projectOf = (files: Record<string, string>, entry = 'api/app.py') =>
  readOwnProject(
    { read: async (path) => (files[path] === undefined ? null : Buffer.from(files[path])) },
    entry,
  );
const named = (rest: string) => projectOf({ 'api/pyproject.toml': `[project]\nname = "a-b"\n${rest}` });

test('the project is the nearest one with a name or a setup file', async () => {
  const root = { 'pyproject.toml': '[tool.poetry]\nname = "root"\nversion = "2"' };
  for (const text of ['[tool.ruff]', 'not toml', '[project]\nname = "../x"'])
    assert.partialDeepStrictEqual(await projectOf({ ...root, 'api/pyproject.toml': text }), {
      name: 'root',
      version: '2',
    });
  assert.partialDeepStrictEqual(await projectOf({ ...root, 'api/setup.py': '' }), {
    name: null,
    roots: ['api/src', 'api'],
  });
  assert.equal(await projectOf({ 'requirements.txt': '' }), null);
});

test("each build backend's source directory comes first, unless it is outside the bundle", async () => {
  for (const setting of [
    '[tool.setuptools]\npackage-dir = {"" = "lib"}',
    '[tool.setuptools.packages.find]\nwhere = ["lib/", "../..", "/etc", "a\\nb", 1]',
    '[tool.hatch.build.targets.wheel]\npackages = ["lib/a"]',
    '[tool.hatch.build]\nsources = {lib = ""}',
    '[tool.poetry]\npackages = [{include = "a", from = "lib"}]',
    '[tool.pdm.build]\npackage-dir = "lib"',
    '[tool.uv.build-backend]\nmodule-root = "lib"',
    '[tool.maturin]\npython-source = "lib"',
  ])
    assert.deepEqual((await named(setting))?.roots, ['api/lib', 'api/src', 'api'], setting);
});

test('malformed scripts are left out', async () => {
  const project = await named('[project.scripts]\nok = "a.b:c [extra]"\n"../x" = "a:b"\ny = "a; b"\nz = 1');
  assert.deepEqual([...scriptsOf(project)], [['ok', 'a.b:c']]);
});

const CONTENTS: Contents = {
  directory: '/run/venv',
  codeDirectory: '/code',
  baseExecutable: '/base/bin/python3.13',
  installed: {
    executable: '/base/bin/python3.13',
    platform: 'cpython-313-x86_64-glibc2.36',
    version: '3.13.1',
  },
  packages: null,
  hasNodePackages: true,
  project: null,
};
const textOf = (changes: Partial<Contents>, path: string): string =>
  Object(virtualEnvironmentOf({ ...CONTENTS, ...changes }).get(path)).text;
const SITE = 'lib/python3.13/site-packages';

test('a script replaces neither the interpreter nor an installed command', async () => {
  const project = await named('[project.scripts]\npython = "a:b"\ntool = "a:b"');
  const packages = { directory: '/deps', entries: [], commands: ['tool'] };
  const entries = virtualEnvironmentOf({ ...CONTENTS, project, packages });
  assert.deepEqual(
    [entries.get('bin/python'), entries.get('bin/tool')],
    [{ target: '/base/bin/python3.13' }, { target: '/deps/bin/tool' }],
  );
});

test('a project gets metadata and plugins, unless it is also installed', async () => {
  const project = await named('[project.entry-points."x.plugins"]\none = "a:b"');
  const path = `${SITE}/a_b-0+unknown.dist-info/entry_points.txt`;
  assert.match(textOf({ project }, path), /^\[x\.plugins\]\none = a:b$/m);
  const packages = { directory: '/deps', entries: ['A_b-3.dist-info'], commands: [] };
  assert.equal(textOf({ project, packages }, path), undefined);
});

test("if the node's Python is in a virtual environment, its packages replace those of its base", () => {
  const installed = { ...CONTENTS.installed, executable: '/node/bin/python3' };
  assert.match(textOf({ installed }, `${SITE}/fsched.pth`), /"\/node\/lib\/python3\.13\/site-packages"/);
  assert.match(
    textOf({ installed }, 'pyvenv.cfg'),
    /^home = \/base\/bin\ninclude-system-site-packages = false$/m,
  );
  assert.equal(textOf({ installed, hasNodePackages: false }, `${SITE}/fsched.pth`), '');
});

test('the library directory follows the interpreter, and the .pth file is ASCII', async () => {
  for (const [platform, name] of [
    ['cpython-313t-x86_64-musl', 'python3.13t'],
    ['pypy313-x86_64-musl', 'pypy3.13'],
  ] as const) {
    const changes = {
      installed: { ...CONTENTS.installed, platform },
      codeDirectory: '/größe',
      project: await named(''),
    };
    assert.match(textOf(changes, `lib/${name}/site-packages/fsched.pth`), /^[ -~\n]+$/);
  }
});
