import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { checkEnclosingWorkspace } from '../../../../../node/code/environments/enclosing-workspace.ts';
import { readNpmDeclaration } from '../../../../../node/code/environments/npm/declaration.ts';
import { BuildInputs } from '../../../../../node/code/manifests/inputs.ts';
import { KEPT_DIRECTORY } from '../../../../../node/code/manifests/kept-packages.ts';
import { memberTest } from '../../../../../node/code/manifests/members.ts';
import { readPythonDeclaration } from '../../../../../node/code/manifests/python/declaration.ts';
import { poetryClauses } from '../../../../../node/code/manifests/python/formats/poetry.ts';
import { warningsIn } from '../../../../../node/master/functions/build-warnings.ts';
import { directoryWith, type FileContents } from '../../../../support/builders/directories.ts';
import { bundleOf, detect } from './detection.ts';

const json = JSON.stringify;
const NODE = { 'package.json': json({ dependencies: { a: '1' } }) };
const PIP = { 'requirements.txt': 'a' };
const node = (files: FileContents, entry = 'app.js') =>
  readNpmDeclaration(new BuildInputs(bundleOf(files)), entry);
const python = (files: FileContents, entry = 'app.py') =>
  readPythonDeclaration(new BuildInputs(bundleOf(files)), entry);
const packagesOf = async (files: FileContents, entry?: string) =>
  (await python(files, entry))?.variants['']?.packages;

describe('lock and configuration files', () => {
  test('an unsupported lock or configuration file is refused with an error that names the file', async () => {
    for (const [files, name, entry] of [
      [{ ...NODE, 'bun.lock': '' }, 'bun.lock'],
      [{ ...NODE, 'bun.lockb': '' }, 'bun.lockb'],
      [{ ...NODE, 'yarn.lock': '# generated\n__metadata:\n' }, 'yarn.lock'],
      [{ ...NODE, '.yarnrc.yml': 'npmRegistryServer: x' }, '.yarnrc.yml'],
      [{ ...NODE, '.npmrc': `@s:registry=\${URL}` }, '.npmrc'],
      [{ ...NODE, 'pnpm-lock.yaml': 'lockfileVersion: 77' }, 'pnpm-lock.yaml'],
      [{ 'package.json': json({ dependencies: { a: 'workspace:*' } }) }, 'workspace:*'],
      [{ 'tsconfig.json': '{"extends": "../base.json"}' }, '../base.json', 'app.ts'],
      [{ 'tsconfig.json': '{"extends": "@tsconfig/node24"}' }, '@tsconfig/node24', 'app.ts'],
      [{ 'tsconfig.json': '{' }, 'tsconfig.json', 'app.ts'],
      [{ 'environment.yml': '' }, 'environment.yml'],
      [{ 'poetry.lock': '' }, 'poetry.lock'],
      [{ ...PIP, 'pip.conf': '[install]\nno-deps = true' }, 'no-deps'],
      [{ Pipfile: 'packages.a = { hg = "x" }' }, '"hg"'],
      [{ 'pylock.toml': 'lock-version = "2.0"' }, 'pylock.toml'],
      [{ 'pyproject.toml': 'tool.poetry.dependencies.a = "^1 || ^2"' }, 'poetry.lock'],
      [{ 'pyproject.toml': 'project.dependencies = ["a"]\ntool.uv.sources.a.workspace = true' }, 'member a'],
    ] as const)
      await assert.rejects(detect(files, entry), (error: Error) => error.message.includes(name), name);
  });

  test('a project that only `install_requires` describes is installed itself', async () => {
    const setup = { 'setup.py': 'setup(install_requires=["a"])' };
    assert.deepEqual(await packagesOf(setup), await packagesOf({ ...setup, 'requirements.txt': '.' }));
    assert.deepEqual(await packagesOf({ ...setup, ...PIP }), ['a']);
    assert.equal(await python({ ...setup, 'a-1.dist-info/METADATA': '' }), null);
    assert.equal(await python({ 'setup.py': 'setup()' }), null);
    assert.notEqual(await python({ ...setup, [`${KEPT_DIRECTORY}/b-1.dist-info/METADATA`]: '' }), null);
  });

  test('a warning names a lock or configuration file if another file takes precedence', async () => {
    for (const [files, name] of [
      [{ ...NODE, 'package-lock.json': '', 'bun.lock': '' }, 'bun.lock'],
      [{ ...NODE, 'package-lock.json': '', 'pnpm-lock.yaml': '' }, 'pnpm-lock.yaml'],
      [
        {
          'package.json': json({ dependencies: { a: '1' }, packageManager: 'pnpm@9.1.0' }),
          'package-lock.json': '',
          'pnpm-lock.yaml': '',
        },
        'package-lock.json',
      ],
      [{ ...NODE, '.npmrc': `//host/:_authToken=\${TOKEN}` }, '.npmrc'],
      [{ ...PIP, 'constraints.txt': '' }, 'constraints.txt'],
      [{ ...PIP, 'poetry.lock': '' }, 'poetry.lock'],
      [{ ...PIP, Pipfile: '' }, 'Pipfile'],
    ] as const) {
      const { warnings = [] } = (await detect(files)) ?? {};
      assert.deepEqual(
        warnings.map((text) => text.split(' ')[0]),
        [name],
      );
    }
  });

  test("a project's files select the pnpm version", async () => {
    const files = { ...NODE, 'pnpm-lock.yaml': "lockfileVersion: '6.0'" };
    assert.deepEqual((await node(files))?.manager, { name: 'pnpm', version: '8.15.9' });
    const named = {
      ...files,
      'package.json': json({ dependencies: { a: '1' }, packageManager: 'pnpm@8.1.0+sha1.00' }),
    };
    assert.deepEqual((await node(named))?.manager, { name: 'pnpm', version: '8.1.0' });
  });

  test("Poetry constraints are translated as Poetry's documentation specifies", () => {
    const cases = {
      '^1.2.3': '>=1.2.3,<2',
      '^0.2.3': '>=0.2.3,<0.3',
      '^0.0.3': '>=0.0.3,<0.0.4',
      '^0.0': '>=0.0,<0.1',
      '^0': '>=0,<1',
      '~1.2.3': '>=1.2.3,<1.3',
      '~1': '>=1,<2',
      '~=1.2': '~=1.2',
      '1.*': '==1.*',
      '*': '',
      '>= 1, < 3': '>=1,<3',
    };
    assert.deepEqual(
      Object.keys(cases).map((each) => poetryClauses(each).join()),
      Object.values(cases),
    );
  });

  test('a Pipfile and the groups of a pylock.toml are translated to requirements', async () => {
    const Pipfile =
      '[packages]\na = "*"\nb = { version = ">=1", extras = ["x"], os_name = "== \'nt\'" }\nc = { git = "https://h/c", ref = "v1" }\n[dev-packages]\nd = "*"';
    assert.deepEqual(await packagesOf({ Pipfile }), [
      'a',
      "b[x]>=1 ; (os_name == 'nt')",
      'c @ git+https://h/c@v1',
    ]);
    const locked = (group: string) =>
      `[[packages]]\nname = "${group}"\nversion = "1"\nmarker = "'${group}' in dependency_groups"\n`;
    assert.deepEqual(
      await packagesOf({
        'pylock.toml': `lock-version = "1.0"\ndefault-groups = ["a"]\n${locked('a')}${locked('b')}`,
      }),
      ['a==1 ; (os_name != "none")', 'b==1 ; (os_name == "none")'],
    );
  });
});

describe('workspaces', () => {
  const members = {
    'p/api/package.json': json({ name: 'api', dependencies: { lib: '*' } }),
    'p/api/app.js': '',
    'p/lib/package.json': json({ name: 'lib', main: 'x.js', scripts: { prepare: 'tsc' } }),
    'p/lib/x.js': '',
    'p/web/package.json': json({ name: 'web' }),
  };
  const npm = { ...members, 'package.json': json({ workspaces: ['p/*'] }) };

  test('workspace patterns match the right directories, even if a pattern is malicious', () => {
    const isMember = memberTest('', ['./p/*/', 'deep/**', '{a,b}-?', '!**/test', `${'*a'.repeat(100)}b`]);
    const directories = ['p/x', 'p/x/y', 'deep/x/y', 'deep/x/test', 'b-1', 'c-1', 'a'.repeat(250)];
    assert.deepEqual(directories.filter(isMember), ['p/x', 'deep/x/y', 'b-1']);
  });

  test('npm installs all workspace members, and pnpm installs only the needed members', async () => {
    assert.deepEqual((await node(npm, 'p/api/app.js'))?.importers, ['p/api', '.', 'p/lib', 'p/web']);
    const declaration = await node({ ...members, 'pnpm-workspace.yaml': 'packages: [p/*]' }, 'p/api/app.js');
    assert.deepEqual(declaration?.importers, ['p/api', '.', 'p/lib']);
    assert.deepEqual(declaration?.packages['p/lib'], { name: 'lib', main: 'x.js' });
  });

  test("a workspace is rebuilt when a member changes, but not when the handler's code changes", async () => {
    const manifest = async (change: FileContents) =>
      (await detect({ ...npm, ...change }, 'p/api/app.js'))?.manifest;
    assert.equal(await manifest({ 'p/api/app.js': 'new' }), await manifest({}));
    assert.notEqual(await manifest({ 'p/lib/x.js': 'new' }), await manifest({}));
  });

  test('members of a uv workspace are never fetched from the package index', async () => {
    const member = (name: string, needs: string[]) => ({
      [`p/${name}/pyproject.toml`]: `[project]\nname = "${name}"\ndependencies = ${json(needs)}`,
    });
    const files = {
      'pyproject.toml': 'tool.uv.workspace.members = ["p/*"]',
      'uv.lock': '',
      ...member('api', ['A']),
      ...member('a', ['b']),
      ...member('b', []),
      ...member('c', []),
    };
    const declaration = await python(files, 'p/api/app.py');
    assert.equal(declaration?.lockFile, 'uv.lock');
    assert.deepEqual(declaration?.variants[''], {
      packages: ['./../a'],
      constraints: ['api<0', 'c<0'],
      options: [],
      sources: { b: './../b' },
    });
  });

  test('the client notices the surrounding workspace when only one member is deployed', (t) => {
    const root = directoryWith(t, { ...npm, 'p/web/package.json': json({ dependencies: { other: '1' } }) });
    const [api, web, lib] = ['api', 'web', 'lib'].map((name) =>
      checkEnclosingWorkspace(join(root, 'p', name)),
    );
    assert.match(api?.ok ? '' : String(api?.error), /member lib/);
    assert.equal(web?.ok && typeof web.value, 'string');
    assert.deepEqual(lib, { ok: true, value: null });
  });
});

describe('the AWS SDK', () => {
  test('the AWS SDK is added to a Python function unless the SDK is declared or vendored', async () => {
    for (const [files, sdk] of [
      [{ 'app.py': 'import os, boto3' }, 'boto3'],
      [{ ...PIP, 'lib/a.py': 'def f():\n    from botocore.config import Config' }, 'botocore'],
      [{ 'app.py': 'from aws_lambda_powertools import Logger' }, 'boto3'],
      [{ 'app.py': '# import boto3\nimport boto3_like', 'tests/a.py': 'import boto3' }, undefined],
      [{ 'app.py': 'import botocore', 'requirements.txt': 'Boto3==1' }, undefined],
      [{ 'app.py': 'import boto3', 'package/boto3/__init__.py': '' }, undefined],
    ] as const)
      assert.equal((await python(files))?.sdk, sdk);
  });

  test('the AWS SDK is added to a Node function in the version that devDependencies specifies', async () => {
    const source = `import { A } from "@aws-sdk/a"; require('@aws-sdk/b/sub'); await import('@aws-sdk/c');
      import type { D } from '@aws-sdk/d';
      // require('@aws-sdk/e')
      import '@aws-sdk/vendored';`;
    const manifest = json({ dependencies: { '@aws-sdk/a': '1' }, devDependencies: { '@aws-sdk/b': '2' } });
    const declaration = await node({
      'app.js': source,
      'package.json': manifest,
      'node_modules/@aws-sdk/vendored/package.json': '',
    });
    assert.deepEqual(declaration?.packages['.'], {
      dependencies: { '@aws-sdk/a': '1', '@aws-sdk/b': '2', '@aws-sdk/c': '*' },
      devDependencies: {},
    });
  });

  test("a workspace member gets the SDK for its own and the root's files, but not for another member's", async () => {
    const files = {
      'package.json': json({ workspaces: ['apps/*'] }),
      'lib/shared.js': 'require("@aws-sdk/shared")',
      'apps/api/package.json': json({ name: 'api' }),
      'apps/api/src/app.js': 'require("@aws-sdk/own")',
      'apps/api-docs/package.json': json({ name: 'api-docs' }),
      'apps/api-docs/src/app.js': 'require("@aws-sdk/other")',
    };
    const declaration = await node(files, 'apps/api/src/app.js');
    assert.deepEqual(declaration?.packages['apps/api']?.dependencies, {
      '@aws-sdk/own': '*',
      '@aws-sdk/shared': '*',
    });
  });

  test('adding the AWS SDK causes a warning, and only the SDK is installed if the rest is vendored', async () => {
    const files = { ...NODE, 'node_modules/a/package.json': '', 'app.js': 'require("@aws-sdk/b")' };
    const { isOnlySdk, warnings = [] } = (await detect(files, 'app.js')) ?? {};
    assert.equal(isOnlySdk, true);
    assert.match(warnings.join(), /@aws-sdk\/b/);
    assert.deepEqual((await node(files))?.packages, { '.': { dependencies: { '@aws-sdk/b': '*' } } });
  });
});

test("warnings are extracted from a build's log, with fsched's own warnings first", () => {
  const log = [
    'Resolving',
    'npm warn a',
    'npm warn a',
    'WARNING: b at https://u:secret@h',
    '\u2009WARN\u2009 c',
    '│   Ignored build scripts: d.  │',
    'warning: \u001b[1me',
  ];
  assert.deepEqual(warningsIn(log.join('\n'), 'id'), [
    'e',
    'a',
    'b at https://h',
    'c',
    'Ignored build scripts: d.',
  ]);
  assert.equal(
    warningsIn(Array.from({ length: 50 }, (_, index) => `npm warn ${index}`).join('\n'), 'id').length,
    11,
  );
});

test('deprecation notices take one line, and displace no warning', () => {
  const log = [
    ...Array.from({ length: 20 }, (_, index) => `npm warn deprecated a@${index}: old`),
    '\u2009WARN\u2009 3 deprecated subdependencies found: a, b, c',
    'npm warn Unknown env config "a". This will stop working in the next major version of npm.',
    'npm warn install-scripts 3 packages have install scripts not yet covered by allowScripts:',
    'npm warn install-scripts',
    'npm warn install-scripts 1 blocked',
    'npm warn EBADENGINE',
  ];
  const warnings = warningsIn(log.join('\n'), 'id');
  assert.match(warnings.pop() ?? '', /21 .*watch id/);
  assert.deepEqual(warnings, ['install-scripts 1 blocked', 'EBADENGINE']);
});
