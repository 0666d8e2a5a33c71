/**
 * Compares fsched's Node builds with plain npm, pnpm and Yarn on the same projects. Only those tools come from a real
 * registry.
 */
import assert from 'node:assert/strict';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { searchPathOf } from '../../node/base/os/search-path.ts';
import { programPath } from '../../node/code/runtimes/programs.ts';
import { directoryWith, type FileContents } from '../support/builders/directories.ts';
import { PASSWORD, startRegistry } from '../support/package-registry.ts';
import { committedFiles, deployed, output } from '../support/projects.ts';

const OPTIONS = {
  searchPath: searchPathOf(process.env),
  env: process.env,
  runtimes: { node: { executable: process.execPath, platform: 'node' } },
};
const npx = (tool: string): string[] => ['npm', 'exec', '--yes', '--prefix', tmpdir(), '--', tool];
const pnpm = (version: string) => ({
  lock: [...npx(`pnpm@${version}`), 'install', '--lockfile-only', '--no-frozen-lockfile'],
  install: [...npx(`pnpm@${version}`), 'install', '--prod', '--frozen-lockfile'],
});
const TOOLS = {
  npm: { lock: ['npm', 'install', '--package-lock-only'], install: ['npm', 'ci', '--omit=dev'] },
  pnpm8: pnpm('8.15.9'),
  pnpm10: pnpm('10.34.10'),
  pnpm12: pnpm('12.30.1'),
  yarn: {
    lock: [...npx('yarn@1.22.22'), 'install'],
    install: [...npx('yarn@1.22.22'), 'install', '--production', '--frozen-lockfile'],
  },
};

const json = JSON.stringify;
/**
 * Returns a script that prints the value exported at the end of each import chain. In `top>leaf`, top imports leaf.
 */
const probe = (...chains: string[]): string => `const { createRequire } = require('module');
  console.log(${json(chains)}.map((chain) => {
    const [first, ...rest] = chain.split('>');
    try {
      let [value, file] = [require(first), rest.length && require.resolve(first)];
      for (const name of rest) [value, file] = [createRequire(file)(name), createRequire(file).resolve(name)];
      return value;
    } catch (error) { return error.code; }
  }).join());`;

async function setUp(t: TestContext, files: FileContents) {
  const registry = await startRegistry(t);
  for (const version of ['1.0.0', '1.1.0', '2.0.0']) await registry.addTarball('leaf', version);
  await registry.addTarball('top', '1.0.0', { dependencies: { leaf: '^1' } });
  await registry.addTarball('plugin', '1.0.0', { peerDependencies: { leaf: '*' } });
  await registry.addTarball('tool', '1.0.0');
  await registry.addTarball('shared', '9.0.0');
  const npmrc = `registry=http://${registry.host}/\n//${registry.host}/:_authToken=${PASSWORD}\nalways-auth=true\n`;
  return { registry, directory: directoryWith(t, { '.npmrc': npmrc, ...files }) };
}

async function run(t: TestContext, files: FileContents, entry: string) {
  const { code, environment, ...rest } = await deployed(t, files, entry, OPTIONS);
  const variables = {
    FSCHED_CODE_DIR: code,
    FSCHED_DEPENDENCIES_DIR: environment,
    NODE_PATH: join(environment, 'node_modules'),
  };
  const words = [process.execPath, '--require', programPath('loader-program.cjs'), entry];
  return { ...rest, environment, value: await output(code, words, variables) };
}

/**
 * Creates a lock file with the real tool and publishes newer package versions. Then installs with both the tool and
 * fsched, and compares the output of the last file in `files`.
 */
async function compare(
  t: TestContext,
  tool: keyof typeof TOOLS,
  files: FileContents,
  expected: string,
  isLocked = true,
) {
  const { registry, directory } = await setUp(t, files);
  const entry = Object.keys(files).at(-1) ?? '';
  const cache = directoryWith(t);
  const env = { CI: 'true', XDG_CACHE_HOME: cache, XDG_DATA_HOME: cache, XDG_STATE_HOME: cache };
  const unlocked = committedFiles(directory);
  await output(directory, TOOLS[tool].lock, env);
  if (isLocked) for (const version of ['1.9.0', '2.9.0']) await registry.addTarball('leaf', version);
  const built = await run(t, isLocked ? committedFiles(directory) : unlocked, entry);
  await output(directory, TOOLS[tool].install, env);
  assert.deepEqual([built.value, await output(directory, [process.execPath, entry])], [expected, expected]);
  assert.doesNotMatch(built.log, /does not lock/);
  await assert.rejects(output(built.environment, ['grep', '-r', PASSWORD, '.']));
}

const workspace = (spec: string, root: object = {}): FileContents => ({
  'package.json': json({ name: 'root', private: true, ...root }),
  'packages/shared/package.json': json({ name: 'shared', version: '1.0.0', dependencies: { leaf: '^1' } }),
  'packages/shared/index.js': 'module.exports = "local";',
  'packages/api/package.json': json({
    name: 'api',
    version: '1.0.0',
    dependencies: { shared: spec, leaf: '^2' },
    devDependencies: { tool: '1' },
  }),
  'packages/api/app.js': probe('shared', 'shared>leaf', 'leaf', 'tool'),
});
const IN_WORKSPACE = 'local,1.1.0,2.0.0,MODULE_NOT_FOUND';
const PNPM_WORKSPACE = { 'pnpm-workspace.yaml': 'packages:\n  - packages/*\n' };

describe('a build installs what npm installs', { concurrency: 2 }, () => {
  for (const isLocked of [true, false]) {
    test(`dev dependencies set the versions of overrides and peer dependencies (locked: ${isLocked})`, async (t) => {
      const manifest = {
        dependencies: { top: '1', plugin: '1' },
        devDependencies: { leaf: '1.0.0', tool: '1' },
      };
      const app = probe('top>leaf', 'plugin>leaf', 'tool');
      await compare(
        t,
        'npm',
        { 'package.json': json(manifest), 'app.js': app },
        '1.0.0,1.0.0,MODULE_NOT_FOUND',
        isLocked,
      );
      const overridden = {
        dependencies: { top: '1' },
        devDependencies: { leaf: '2.0.0' },
        overrides: { leaf: '$leaf' },
      };
      await compare(
        t,
        'npm',
        { 'package.json': json(overridden), 'app.js': probe('top>leaf') },
        '2.0.0',
        isLocked,
      );
    });

    test(`a build installs a workspace as npm does (locked: ${isLocked})`, (t) =>
      compare(t, 'npm', workspace('*', { workspaces: ['packages/*'] }), IN_WORKSPACE, isLocked));
  }

  test('a build refuses a workspace member whose version is outside the required range', async (t) => {
    const { directory } = await setUp(t, workspace('^9', { workspaces: ['packages/*'] }));
    await assert.rejects(
      run(t, committedFiles(directory), 'packages/api/app.js'),
      /shared@\^9 from the registry/,
    );
  });
});

describe('a build installs what pnpm installs', { concurrency: 2 }, () => {
  for (const [tool, fields] of [
    ['pnpm8', {}],
    ['pnpm10', {}],
    ['pnpm12', { packageManager: 'pnpm@12.30.1' }],
  ] as const) {
    const tidy =
      tool === 'pnpm12'
        ? { 'pnpm-workspace.yaml': 'packages:\n  - packages/*\nminimumReleaseAge: 0\npmOnFail: ignore\n' }
        : PNPM_WORKSPACE;
    test(`a build installs a workspace as ${tool} does`, (t) =>
      compare(t, tool, { ...tidy, ...workspace('workspace:*', fields) }, IN_WORKSPACE));
  }

  test('a build applies a catalog, an override, a patch and a link as pnpm does', (t) =>
    compare(
      t,
      'pnpm10',
      {
        'pnpm-workspace.yaml':
          'catalog:\n  top: "1"\noverrides:\n  leaf: 1.0.0\npatchedDependencies:\n  top: patches/top.patch\n',
        'patches/top.patch':
          "diff --git a/index.js b/index.js\n--- a/index.js\n+++ b/index.js\n@@ -1 +1 @@\n-module.exports = '1.0.0';\n\\ No newline at end of file\n+module.exports = 'patched';\n",
        'package.json': json({ dependencies: { top: 'catalog:', lib: 'link:lib' } }),
        'lib/index.js': 'module.exports = "linked";',
        'app.js': probe('top', 'top>leaf', 'lib', 'leaf'),
      },
      'patched,1.0.0,linked,MODULE_NOT_FOUND',
    ));

  test('a build refuses a workspace member that pnpm would take from the registry', async (t) => {
    const { directory } = await setUp(t, { ...PNPM_WORKSPACE, ...workspace('*') });
    await assert.rejects(
      run(t, committedFiles(directory), 'packages/api/app.js'),
      /shared@\* from the registry/,
    );
  });

  test('TypeScript workspace members can share a configuration package', async (t) => {
    const uses = { devDependencies: { config: 'workspace:*' } };
    const { directory } = await setUp(t, {
      ...PNPM_WORKSPACE,
      'package.json': '{}',
      'packages/config/package.json': json({ name: 'config' }),
      'packages/config/base.json': json({ compilerOptions: { target: 'es2020' } }),
      'packages/shared/package.json': json({ name: 'shared', exports: './src/index.ts', ...uses }),
      'packages/shared/tsconfig.json': json({
        extends: 'config/base.json',
        compilerOptions: { paths: { '~/*': ['./src/*'] } },
      }),
      'packages/shared/src/index.ts':
        'import { Base } from "~/base"; export class User extends Base { name!: string }',
      'packages/shared/src/base.ts':
        'export class Base { constructor() { Object.assign(this, { name: "Ada", age: 36 }) } }',
      'packages/api/package.json': json({ name: 'api', dependencies: { shared: 'workspace:*' }, ...uses }),
      'packages/api/tsconfig.json': json({ extends: 'config/base.json' }),
      'packages/api/app.ts':
        'import { User } from "shared"; class A extends User { age!: number } console.log(JSON.stringify(new A()))',
    });
    assert.equal(
      (await run(t, committedFiles(directory), 'packages/api/app.ts')).value,
      '{"name":"Ada","age":36}',
    );
  });
});

describe('a build installs what Yarn 1 installs', { concurrency: 2 }, () => {
  const yarn = async (t: TestContext, files: FileContents, expected: string) =>
    compare(t, 'yarn', files, expected);
  test('a build applies resolutions as Yarn 1 does', (t) =>
    yarn(
      t,
      {
        'package.json': json({ dependencies: { top: '1' }, resolutions: { '**/leaf': '^2' } }),
        'app.js': probe('top>leaf'),
      },
      '2.0.0',
    ));
  test('a build installs a workspace as Yarn 1 does', (t) =>
    yarn(t, workspace('*', { workspaces: { packages: ['packages/*'] } }), IN_WORKSPACE));
});
