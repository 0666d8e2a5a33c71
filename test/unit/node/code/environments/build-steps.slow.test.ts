/** Runs build commands with installers that only record their arguments. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { chmodSync, readFileSync, symlinkSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { runBuildCommand } from '../../../../../node/code/environments/command/build.ts';
import type { BuildJob } from '../../../../../node/code/environments/job.ts';
import { CODE_FILE } from '../../../../../protocols/schema/function.ts';
import { directoryWith, type FileContents } from '../../../../support/builders/directories.ts';

const RECORDER = '#!/bin/sh\necho "$(basename "$0") $*" >> "$LOG"\neval "$THEN"\n';
const PROGRAMS = [
  'npm-cli.js',
  'npx-cli.js',
  "it's/uv",
  "it's/pip",
  'build/pnpm/node_modules/pnpm/bin/pnpm.cjs',
];
const PACKAGE = { 'package.json': '{}' };

const environmentOf = (t: TestContext) =>
  directoryWith(t, { 'bin/python3': '', 'lib/python3.12/site-packages/locked.py': '' });

async function build(
  t: TestContext,
  files: FileContents,
  text: string,
  {
    runtime = 'node',
    python = '',
    variables = {},
    prepare = (_code: string) => {},
    more = {},
    step = {},
  } = {},
) {
  const work = directoryWith(t, { log: '', ...Object.fromEntries(PROGRAMS.map((name) => [name, RECORDER])) });
  for (const name of PROGRAMS) chmodSync(join(work, name), 0o755);
  const job = {
    step: { runtime, ...step },
    codeDirectory: directoryWith(t, files),
    workDirectory: work,
    interpreter: '/jdk/bin/java',
    searchPath: '/usr/bin:/bin',
    installer: { name: 'npm', words: ['/bin/sh', join(work, 'npm-cli.js')] },
    pythonInstaller: python ? { name: python, words: [join(work, "it's", python)] } : undefined,
  } as unknown as BuildJob;
  prepare(job.codeDirectory);
  const { mock } = t.mock.method(console, 'error', () => {});
  await runBuildCommand(
    job,
    { variables: { LOG: join(work, 'log') }, files: {} },
    {
      text: `exec >> "$LOG"; ${text}`,
      treeDirectory: directoryWith(t),
      shell: { variables, readOnly: [] },
      variables: {},
      ...more,
    },
  ).finally(() => mock.restore());
  const lines = (all: Buffer) => String(all).split('\n').filter(Boolean);
  return {
    log: lines(readFileSync(join(work, 'log'))).map((line) =>
      line.replace(/ --no-audit.*/, '').replace(/(?<=--(?:python|target) )\S*\//g, ''),
    ),
    said: mock.calls.map((call) => call.arguments[0]).join('\n'),
    read: (path: string) => String(execFileSync('tar', ['xOf', join(work, CODE_FILE), path])),
    packed: lines(execFileSync('tar', ['tvf', join(work, CODE_FILE)]))
      .filter((line) => line.startsWith('-'))
      .map((line) => line.split(' ').at(-1)),
  };
}

test('the command gets a writable copy with the same times and links', async (t) => {
  const prepare = (code: string) => {
    chmodSync(join(code, 'a/b'), 0o444);
    utimesSync(join(code, 'a/b'), 1000, 1000);
    symlinkSync('missing', join(code, 'a/link'));
  };
  const { log } = await build(t, { 'a/b': '' }, 'stat -c "%a %Y" a/b; readlink a/link', { prepare });
  assert.deepEqual(log, ['644 1000', 'missing']);
});

test("the result omits settings, caches and Cargo's intermediate files", async (t) => {
  const kept = ['build/a', 'target/.cargo-lock', 'target/app'];
  const names = [...kept, 'Procfile', 'fsched.json', 'web/.next/cache/a', 'target/deps/a'];
  const { packed, said } = await build(t, Object.fromEntries(names.map((name) => [name, ''])), 'true');
  assert.deepEqual(packed.sort(), kept);
  assert.match(said, /^Running .*true\nPacked 3 files/);
  await assert.rejects(build(t, { a: '' }, 'rm a'), /left no files/);
  await assert.rejects(build(t, { a: '' }, 'exit 3'), /the command exited with status 3/);
});

test('gems go into the tree, unless the project has chosen their place', async (t) => {
  const config = async (files = {}) => (await build(t, { Gemfile: '', ...files }, 'cat .bundle/config')).log;
  assert.deepEqual(await config(), ['---', 'BUNDLE_PATH: "vendor/bundle"']);
  assert.deepEqual(await config({ '.bundle/config': 'A: 1' }), ['A: 1', 'BUNDLE_PATH: "vendor/bundle"']);
  assert.deepEqual(await config({ '.bundle/config': 'BUNDLE_PATH: x' }), ['BUNDLE_PATH: x']);
});

test('npm installs from a lock file if there is one, and prunes the packages that the command leaves', async (t) => {
  const { log, said } = await build(t, PACKAGE, 'mkdir node_modules; npm run a; npx b');
  assert.deepEqual(log, [
    'npm-cli.js install --include=dev --foreground-scripts',
    ...['npm run a', 'npx b', 'npm-cli.js prune --omit=dev --ignore-scripts'],
  ]);
  assert.match(said, /^Installing package.json with npm/);
  for (const [lock, text] of [
    ['package-lock.json', 'true'],
    ['npm-shrinkwrap.json', 'mkdir node_modules; rm package.json'],
  ] as const)
    assert.deepEqual((await build(t, { ...PACKAGE, [lock]: '{}' }, text)).log, [
      'npm-cli.js ci --include=dev --foreground-scripts',
    ]);
});

test("pnpm installs its own projects, and Bun's are left to the command", async (t) => {
  const locked = await build(t, { ...PACKAGE, 'pnpm-lock.yaml': 'lockfileVersion: 9' }, 'mkdir node_modules');
  assert.match(
    locked.log.join('\n'),
    /\npnpm install .* --frozen-lockfile\npnpm install .* --prod --ignore-scripts$/,
  );
  const named = await build(t, { 'package.json': '{"packageManager": "pnpm@9"}' }, 'true');
  assert.match(named.log.join(), /--prod=false --no-frozen-lockfile$/);
  const { log, said } = await build(t, { ...PACKAGE, 'bun.lock': '' }, 'mkdir node_modules');
  assert.deepEqual(log, []);
  assert.match(said, /^warning: bun.lock is not supported, so the build command must install/);
});

test("Python's development packages go beside the virtual environment, and are optional", async (t) => {
  const group = { 'pyproject.toml': '[dependency-groups]\ndev = ["a"]' };
  const file = { 'requirements-dev.txt': '' };
  const run = (python: string, files: FileContents, text = 'true', THEN = '') =>
    build(t, files, text, { runtime: 'python', python, variables: { VIRTUAL_ENV: environmentOf(t), THEN } });
  assert.deepEqual((await run('uv', group, 'pip list')).log, [
    'uv pip install --python python3 --target development a',
    'uv pip list',
  ]);
  assert.deepEqual((await run('pip', file, 'pip3 list')).log, [
    'pip --python python3 install --target development -r requirements-dev.txt',
    'pip --python python3 list',
  ]);
  for (const { log } of [
    await run('uv', { a: '' }),
    await run('', file),
    await build(t, file, 'true', { python: 'uv' }),
  ])
    assert.deepEqual(log, []);
  assert.match(
    (await run('uv', file, 'true', 'exit 1')).said,
    /^Installing .* uv\nwarning: .* runs without them/,
  );
  await assert.rejects(run('uv', file, 'true', 'kill -9 $$'), /uv was killed by SIGKILL/);
});

test('the packages that a command adds to the virtual environment are kept, or named as lost', async (t) => {
  const run = (more: object) =>
    build(t, { a: '' }, 'touch "$VIRTUAL_ENV/lib/python3.12/site-packages/added.py"', {
      runtime: 'python',
      python: 'uv',
      more,
      variables: { VIRTUAL_ENV: environmentOf(t) },
    });
  const kept = (await run({ launcher: '/bin/sh' })).packed.map((path) => path?.split('/').at(-1));
  assert.deepEqual(kept.sort(), ['a', 'added.py', 'version']);
  const lost = await run({});
  assert.deepEqual(lost.packed, ['a']);
  assert.match(lost.said, /not kept: deploy the code again/);
});

test('only Java functions get JAVA_HOME, and only Python functions get pip', async (t) => {
  const text = 'echo "home=$JAVA_HOME" $(ls "$HOME/../bin")';
  const seen = async (runtime: string) => (await build(t, { a: '' }, text, { runtime, python: 'uv' })).log;
  assert.deepEqual(await seen('java'), ['home=/jdk node npm npx']);
  assert.deepEqual(await seen('python'), ['home= node npm npx pip pip3']);
});

test("a site keeps only its directory, and is pruned only if that is the project's root", async (t) => {
  const run = (site: string) =>
    build(t, PACKAGE, 'mkdir node_modules dist; touch dist/index.html dist/.env', { step: { site } });
  const { packed, log } = await run('dist');
  assert.deepEqual([packed, log.length], [['dist/index.html'], 1]);
  assert.match((await run('.')).log.join(), /prune --omit=dev/);
  await assert.rejects(run('out'), /left no files in out, but it made dist\/index.html: correct --static/);
});

test('the build of a site retains the files that may restrict access to it', async (t) => {
  const text =
    'mkdir -p dist/a src nginx/conf.d; touch nginx/conf.d/a.conf nginx/a Caddyfile dist/a/.htaccess netlify.toml fly.toml src/_headers; ln -s a _headers';
  const { packed } = await build(t, { a: '' }, text, { step: { site: 'dist' } });
  assert.deepEqual(packed, ['Caddyfile', 'dist/a/.htaccess', 'netlify.toml', 'nginx/conf.d/a.conf']);
});

test("development packages add commands and a pip module, but replace none of the environment's", async (t) => {
  const THEN = 'mkdir -p "$6/bin"; for each in lint python3; do echo development > "$6/bin/$each"; done';
  const text = `cd "$VIRTUAL_ENV"; cat bin/lint bin/python3; ls lib/*/site-packages; ls "\${PATH##*:}/.."`;
  const variables = { VIRTUAL_ENV: environmentOf(t), THEN };
  const { log } = await build(t, { 'requirements-dev.txt': '' }, text, {
    runtime: 'python',
    python: 'uv',
    variables,
  });
  assert.deepEqual(log.slice(1), ['development', 'locked.py', 'zz-development.pth', 'bin', 'pip.py']);
});

test("a kept command runs with any environment's Python, whose version is recorded", async (t) => {
  const installed = directoryWith(t, {
    'bin/serve': '#!/build/venv/bin/python3\nserve()',
    'lib/python3.12/site-packages/serve.dist-info/RECORD': '../../../bin/serve,,\n',
  });
  const { read } = await build(t, { a: '' }, 'cp -r "$INSTALLED/." "$VIRTUAL_ENV"', {
    runtime: 'python',
    python: 'uv',
    more: { launcher: '/bin/sh' },
    variables: { VIRTUAL_ENV: environmentOf(t), INSTALLED: installed },
  });
  assert.equal(read('.fsched-python/bin/serve'), '#!/usr/bin/env python3\nserve()');
  assert.equal(read('.fsched-python/version'), '3.12');
});

test('no search path has an empty entry, which would stand for the working directory', async (t) => {
  const { log } = await build(t, { a: '' }, 'printenv PATH PYTHONPATH || true');
  assert.match(log.join('\n'), /^\/[^:\n]+(:\/[^:\n]+)+$/);
});

test('after npm has failed, only a command with its own installation runs', async (t) => {
  const variables = { THEN: '[ "$2" = --legacy-peer-deps ]' };
  const { log, said } = await build(t, PACKAGE, 'true && npm install --legacy-peer-deps', { variables });
  assert.equal(log.at(-1), 'npm install --legacy-peer-deps');
  assert.match(said, /warning: npm could not install/);
  await assert.rejects(build(t, PACKAGE, 'true', { variables }), /npm exited with status 1/);
});

test('a site that the command has made elsewhere is named', async (t) => {
  const text = 'mkdir -p out/pages node_modules/a && touch out/pages/index.html node_modules/a/index.html';
  await assert.rejects(
    build(t, { 'src/index.html': '' }, text, { step: { site: 'dist' } }),
    /it made out\/pages\/index\.html/,
  );
});
