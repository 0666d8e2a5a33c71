import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  chooseMember,
  declaresPackages,
  readMembers,
} from '../../../../../node/code/manifests/python/workspace-member.ts';
import { findAtRoot, findInProject, wordsOf } from '../../../../../node/code/runtimes/http/start-file.ts';

const bundle = (files: Record<string, string>) => ({
  paths: Object.keys(files),
  read: async (path: string) => (files[path] === undefined ? null : Buffer.from(files[path])),
});
const empty = (...paths: string[]) => Object.fromEntries(paths.map((path) => [path, '']));

const ROOT = '[tool.uv.workspace]\nmembers = ["api", "lib"]\n[project]\nname = "root"\n';
const WORKSPACE = {
  'pyproject.toml': ROOT,
  'api/pyproject.toml':
    '[project]\nname = "api"\ndependencies = [" uvicorn", "anyio"]\n[project.scripts]\nserve = "a:b"\nseed = "a:c"',
  'lib/pyproject.toml': '[project]\nname = "lib"',
  ...empty('lib/src/shop/__init__.py', 'tools/run.py', 'main.py'),
  'go.sh': 'exec serve',
  go: '#!/bin/sh\nserve',
  'idle.sh': '# serve',
  data: 'serve',
};

test('at the root, the named file comes first, then a file of the root, then any with a usable name', () => {
  const find = (command: string, ...paths: string[]) => {
    const found = findAtRoot(bundle(empty(...paths)), wordsOf(command));
    return found.ok ? found.value.file : found.error;
  };
  assert.deepEqual(wordsOf(' a="b c";'), ['a', 'b', 'c']);
  assert.equal(find('gunicorn pkg.app:app', 'a/b', 'top', 'pkg/app.py'), 'pkg/app.py');
  assert.equal(find('x', 'a/b', 'top'), 'top');
  assert.equal(find('x', 'line\nbreak', 'n'.repeat(1025), 'a/b'), 'a/b');
  assert.match(find('x'), /no file with a usable name/);
});

test('a command is followed into directories, src and the members of a workspace', async () => {
  const plain = empty('top', 'src/app/__main__.py', 'web/first', 'web/app.py');
  const declaring = { ...WORKSPACE, 'pyproject.toml': `${ROOT}dependencies = ["flask"]` };
  for (const [files, command, isPython, file, started] of [
    [plain, 'cd web && gunicorn app:app', true, 'web/app.py', 'web/app.py'],
    [plain, 'cd missing; cd ./web/ && run', undefined, 'web/first', undefined],
    [plain, 'cd web && python /app.py', true, 'web/first', undefined],
    [plain, 'run top --chdir web', true, 'web/first', 'top'],
    [plain, 'python -m app', true, 'src/app/__main__.py', 'src/app/__main__.py'],
    [plain, 'node -m app', false, 'top', undefined],
    [plain, 'run app', true, 'top', undefined],
    [WORKSPACE, 'uvicorn shop:app', true, 'lib/src/shop/__init__.py', 'lib/src/shop/__init__.py'],
    [WORKSPACE, 'cd tools && python run.py', true, 'tools/run.py', 'tools/run.py'],
    [WORKSPACE, 'serve', undefined, 'api/pyproject.toml', undefined],
    [WORKSPACE, 'uvicorn', undefined, 'api/pyproject.toml', undefined],
    [WORKSPACE, 'serve', false, 'pyproject.toml', undefined],
    [WORKSPACE, './main.py', undefined, 'api/pyproject.toml', 'main.py'],
    [WORKSPACE, 'python data', true, 'api/pyproject.toml', 'data'],
    [WORKSPACE, './go.sh', undefined, 'api/pyproject.toml', 'go.sh'],
    [WORKSPACE, './go', undefined, 'api/pyproject.toml', 'go'],
    [WORKSPACE, './idle.sh', undefined, 'idle.sh', 'idle.sh'],
    [WORKSPACE, './data', undefined, 'data', 'data'],
    [declaring, 'python main.py', true, 'main.py', 'main.py'],
  ] as const)
    assert.deepEqual(
      await findInProject(bundle(files), wordsOf(command), isPython),
      { ok: true, value: { file, started } },
      command,
    );
});

test('a member is not guessed among several', async () => {
  const found = await findInProject(bundle(WORKSPACE), ['serve', 'lib'], true);
  assert.match(found.ok ? '' : found.error, /members api and lib/);
  assert.equal((await findInProject(bundle({}), [], true)).ok, false);
  const members = ['a', 'b'].map((directory) => ({ directory, scripts: [], dependencies: ['x'] }));
  assert.deepEqual(chooseMember(members, [], true), { ok: true, value: null });
});

test('an invalid declaration is left for the build to report, but a failed read is not hidden', async () => {
  const invalid = bundle({ 'pyproject.toml': '[project', 'main.py': '' });
  assert.deepEqual([await readMembers(invalid), await declaresPackages(invalid, 'main.py')], [[], true]);
  assert.deepEqual(
    (await readMembers(bundle(WORKSPACE))).map(({ directory }) => directory),
    ['api', 'lib'],
  );
  await assert.rejects(readMembers({ ...invalid, read: () => Promise.reject(new Error('EIO')) }), /EIO/);
});
