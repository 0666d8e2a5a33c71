/** What `deploy` says about the files that it does not upload, or would upload by mistake. */
import assert from 'node:assert/strict';
import { chmodSync, mkdirSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { registerDeploy } from '../../../cli/commands/deploy.ts';
import { type FileContents, scratch } from '../../support/builders/directories.ts';
import type { FakeAnswer } from '../../support/fake-node.ts';
import { runCommand } from './run-command.ts';

const PLAN = { name: 'app', replaces: null, dropped: [], warnings: [] };
const BUILDER = '#!/bin/sh\ncase $1 in save | push) echo image > image.tar ;; esac';
const POINTER = `version https://git-lfs.github.com/spec/v1\noid sha256:${'a'.repeat(64)}\nsize 1234\n`;
const VENV = { 'venv/pyvenv.cfg': '', 'venv/bin/gunicorn': '' };

interface Options {
  readonly flags?: string;
  readonly tool?: string;
  readonly directories?: readonly string[];
  readonly answers?: Record<string, FakeAnswer>;
}

/** Returns the warnings of a deploy. */
async function deploy(t: TestContext, files: FileContents, options: Options = {}): Promise<string[]> {
  const { flags = '', tool = 'docker', directories = [], answers } = options;
  using root = scratch({ README: '', ...files });
  using tools = scratch({ [tool]: BUILDER });
  chmodSync(tools.at(tool), 0o755);
  for (const name of directories) mkdirSync(root.at(name), { recursive: true });
  const { stdout } = await runCommand(
    t,
    (program) => {
      process.env.PATH = tools.path;
      registerDeploy(program);
    },
    `deploy ${root.path} --name app --json ${flags}`.trim(),
    {
      'POST /files': [200, { sha256: 'a'.repeat(64) }],
      'POST /deployments/plan': [200, PLAN],
      'POST /functions': [201, { name: 'app', version: 1, warnings: [] }],
      ...answers,
    },
  );
  return JSON.parse(stdout).warnings;
}

const named = async (...call: Parameters<typeof deploy>): Promise<string[]> =>
  (await deploy(...call)).map((line) => line.replace(/;.*| is not uploaded| refers to it/g, ''));

test('an ignored file that a command, a script, the code or a page refers to is named', async (t) => {
  const ignored = { '.fschedignore': 'lib/\n*.pkl', 'lib/a.js': '', 'lib/a.py': '', 'model.pkl': '' };
  for (const [files, expected] of [
    [{ Procfile: 'web: gunicorn lib.a:app' }, 'lib/a.py, but Procfile'],
    [
      { 'package.json': '{"scripts": {"start": "npm run a", "a": "node lib/a"}}' },
      'lib/a.js, but package.json',
    ],
    [{ Procfile: 'web: ./run.sh', 'run.sh': '# model.pkl\nnode ./lib/a.js' }, 'lib/a.js, but run.sh'],
    [{ 'src/b.js': 'require("../lib/a")' }, 'lib/a.js, but src/b.js'],
    [{ 'b.py': 'from lib import a' }, 'lib/a.py, but b.py'],
    [{ 'src/b.py': 'from ..lib.a import c' }, 'lib/a.py, but src/b.py'],
    [{ 'src/b.py': 'load(open("model.pkl"))' }, 'model.pkl, but src/b.py'],
    [{ 'index.html': '<script src="/lib/a.js">' }, 'lib/a.js, but index.html'],
    [{ ...VENV, Procfile: 'web: venv/bin/gunicorn a' }, 'venv/bin/gunicorn, but Procfile'],
    [{ 'api/.env': '', 'api/b.py': 'import dotenv' }, 'api/.env, but api/b.py'],
    [{ '.env.prod': '', '.profile': '. ~/.env.prod' }, '.env.prod, but .profile'],
    [{ '.env.production': '' }, '.env.production'],
  ] as const)
    assert.deepEqual(await named(t, { ...ignored, ...files }), [expected]);
  assert.deepEqual(await deploy(t, ignored, { flags: '--entry lib/a.js' }), [
    'lib/a.js is not uploaded, but a command refers to it; add the line !/lib to .fschedignore',
  ]);
});

test('other ignored files cause no warning', async (t) => {
  const ignored = { '.fschedignore': '/lib/\n*.db\nlocal_*', 'lib/a.js': '', 'lib/a.py': '', ...VENV };
  for (const files of [
    { 'b.py': '# "lib/a.py"\ntry:\n  import lib.a\nimport lib.missing' },
    { 'b.py': 'connect("a.db")\nimport local_settings', 'a.db': '', 'local_settings.py': '' },
    { 'tests/b.js': 'require("../lib/a")', 'vite.config.js': 'import "./lib/a.js"' },
    { 'src/b.py': 'import lib.a', 'src/lib/a.py': '' },
    { '.env/pyvenv.cfg': '', '.env.example': '', '.env.local': '', 'b.js': 'load(".env.example")' },
    { Procfile: 'web: node b.js', 'package.json': '{"scripts": {"start": "node lib/a.js"}}' },
    { 'package.json': '{"scripts": {"build": "tsc", "start": "node lib/a.js"}}' },
  ])
    assert.deepEqual(await deploy(t, { ...ignored, ...files }), [], Object.keys(files).join());
});

test('a failure also names what a build did not write, what the error mentions, and ignored manifests', async (t) => {
  const files = {
    '.fschedignore': 'dist\n*.txt\n*.yaml',
    'package.json': '{"scripts": {"build": "true", "start": "node dist/a.js"}}',
    'dist/a.js': '',
    'requirements.txt': '',
    'conf/shop.yaml': '',
    'notes.txt': '',
    'shop/pyvenv.cfg': '',
    'shop/app.py': '',
  };
  const failure: FakeAnswer = [422, { code: 'UNPROCESSABLE', message: "ENOENT '/code/conf/shop.yaml'" }];
  const expected = ['dist/a.js', 'conf/shop.yaml', 'requirements.txt', 'shop/app.py'];
  for (const [flags, route] of [
    ['', 'POST /functions'],
    ['--dry-run', 'POST /deployments/plan'],
  ] as const) {
    const message: unknown = await deploy(t, files, { flags, answers: { [route]: failure } }).catch(String);
    assert.deepEqual(String(message).match(/^\S+(?= is not uploaded)/gm), expected, route);
  }
});

test('empty submodules and Git LFS pointers are named, for source code and for an image', async (t) => {
  const submodules = ['themes/a', 'full', 'docs/theme', 'absent', 'unused'];
  const files = {
    '.gitmodules': submodules.map((path) => `[submodule "${path}"]\r\n\tpath = ${path}\r\n`).join(''),
    '.fschedignore': 'unused',
    'full/a': 'a'.repeat(POINTER.length),
    'model.bin': POINTER,
    'tests/data.bin': POINTER,
  };
  const directories = ['themes/a', 'docs/theme', 'unused'];
  const expected = [
    'these Git submodules are empty: themes/a',
    'these files are only Git LFS pointers: model.bin',
  ];
  assert.deepEqual(await named(t, files, { directories }), expected);
  const image = { ...files, Dockerfile: '', '.dockerignore': 'unused' };
  assert.deepEqual(await named(t, image, { directories, flags: '--dockerfile Dockerfile' }), expected);
});

test('nothing is uploaded if only a misnamed ignore file lists a file', async (t) => {
  for (const name of ['.fschedignore.txt', 'fschedignore', '.Fschedignore', '.fschedignore (1)'])
    await assert.rejects(deploy(t, { [`a/${name}`]: 'key', 'a/b/key': '' }), {
      exitCode: 2,
      message: /a\/b\/key would be uploaded.*rename it to \.fschedignore/,
    });
  const both = { '.fschedignore': 'a', '.fschedignore.txt': 'a\nkey', a: '' };
  await assert.rejects(deploy(t, { ...both, key: '' }), /move its rules/);
  assert.deepEqual(await deploy(t, both), [], 'it lists nothing more');
  for (const name of ['.fschedignore', '.fschedignore.rtf'])
    await assert.rejects(deploy(t, { [name]: '{\\rtf1 key\\\n}' }), /rich text/);
});

test('an ignore file that the builder does not apply stops a build', async (t) => {
  const build = (files: FileContents, tool = 'docker') =>
    deploy(t, { Dockerfile: '', 'a/key': '', ...files }, { flags: '--dockerfile Dockerfile', tool });
  for (const name of ['.dockerignore.txt', 'dockerignore', '.containerignore'])
    await assert.rejects(build({ [name]: '*/key' }), /a\/key.*rename it/);
  await assert.rejects(build({ '.dockerignore': Buffer.from('\ufeffa', 'utf16le') }), /contain a,.*UTF-8/);
  await assert.rejects(build({ '.dockerignore.rtf': '{\\rtf1 a}' }), /rich text/);
  assert.deepEqual(await build({ '.containerignore': 'a' }, 'buildah'), []);
  assert.deepEqual(await build({ dockerignore: 'other' }), [], 'it lists no file');
  assert.deepEqual(await build({ dockerignore: 'a', 'Dockerfile.dockerignore': '' }), [], 'another applies');
});

test('the build of an image names misnamed settings, and what .dockerignore alone would not leave out', async (t) => {
  const files = { Dockerfile: '', 'fsched.json.txt': '', 'a/key': '', b: '', c: '', '.env': '' };
  const rules = { '.fschedignore': 'a/\nb\nc/\nDockerfile', '.dockerignore': 'b' };
  assert.deepEqual(await named(t, { ...files, ...rules }, { flags: '--dockerfile Dockerfile' }), [
    'fsched.json.txt is not read: rename it to fsched.json',
    'left out of the build context: .env, Dockerfile, a',
  ]);
});

test('the secrets of a sample are named, unless the deploy has them', async (t) => {
  const files = { '.env.example': '\uFEFFJWT_SECRET=a\r\nPORT=1\r\n# SALT=\r\nexport DB_PASSWORD =\r\n' };
  const unset = async (flags: string, more = {}) =>
    /\.env\.example has (.*), which/.exec((await deploy(t, { ...files, ...more }, { flags })).join())?.[1];
  using secret = scratch({ value: 'a' });
  assert.equal(await unset(''), 'JWT_SECRET, DB_PASSWORD');
  assert.equal(await unset('--env DB_PASSWORD=a'), 'JWT_SECRET');
  const config = { 'fsched.json': '{"environment": {"DB_PASSWORD": "a"}}' };
  assert.equal(await unset(`--secret-env JWT_SECRET=${secret.at('value')}`, config), undefined);
  assert.equal(await unset('', { '.env': '' }), undefined);
});

test("the variables of a project's part are named, but not those of other directories", async (t) => {
  const files = { 'api/prisma/.env': '', 'api/prisma/schema.prisma': '', 'docker/.env': '', 'docker/a': '' };
  assert.deepEqual(await named(t, files), ['api/prisma/.env']);
});

test('a new public function does not start without the credentials of its .env', async (t) => {
  const files = { '.env': 'API_KEY=hunter2\nexport JWT_SECRET="b"\nPORT=1\nOLD_TOKEN=\nVITE_API_KEY=c\n' };
  const run = (flags: string, more = {}, answers = {}) =>
    deploy(t, { ...files, ...more }, { flags, answers });
  const stopped = { exitCode: 2, message: /^(?!.*hunter2).* API_KEY, JWT_SECRET, which/ };
  await assert.rejects(run('--url public'), stopped);
  await assert.rejects(run('', { 'fsched.json': '{"url": "public"}' }), stopped);
  await assert.rejects(run('--url public --dockerfile Dockerfile', { Dockerfile: '' }), stopped);
  using secret = scratch({ value: 'a' });
  await run(`--url public --env API_KEY= --secret-env JWT_SECRET=${secret.at('value')}`);
  await run('--url public', { '.fschedignore': '!/.env' });
  await run('--url public', { '.fschedignore': '!/.env.production', '.env.production': files['.env'] });
  await run('--url token');
  await run('--url public --static .');
  const deployed = { 'GET /functions/app': [200, { name: 'app' }] };
  await run('--url public', {}, deployed);
  await assert.rejects(run('--url public --reset', {}, deployed), stopped);
});
