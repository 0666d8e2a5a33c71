import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Project } from '../../../../../node/code/plans/project.ts';
import { detectIn, planProject } from '../../../../support/detection.ts';
import { memoryFiles } from '../../../../support/memory-files.ts';

const projectOf = (scripts: object, dependencies = {}) =>
  new Project(
    memoryFiles({
      'package.json': JSON.stringify({ scripts: { build: 'x', start: 'x', ...scripts }, dependencies }),
    }),
  );
const flagsOf = (remarks: readonly string[]): string[] => remarks.map((note) => note.replace(/.* add /, ''));

async function planOf(scripts: object, dependencies = {}) {
  const plan = await planProject(projectOf(scripts, dependencies));
  assert.ok(plan.ok && plan.value);
  assert.match(plan.value.serve.command, /npm start$/);
  return { builds: plan.value.builds.map(({ command }) => command), flags: flagsOf(plan.value.remarks) };
}

test('a development server still runs, and the warning has the flags for production', async () => {
  const build = "--build 'npm run build'";
  const next = `${build} --serve 'next start'`;
  for (const [start, expected] of Object.entries({
    'next dev': [next],
    'next -p $PORT': [next],
    'prisma generate && cross-env A="b c" npx next dev': [next],
    'npm run dev': [next],
    'docusaurus start': [`${build} --static build`],
    'vite --host 0.0.0.0': [`${build} --static dist --static-fallback index.html`],
    'next start': [],
    'yarn next start': [],
    'vite --mode x build && node a.js': [],
    'echo "next dev" # vite': [],
    'npm start': [],
    constructor: [],
  }))
    assert.deepEqual((await planOf({ start, dev: 'next dev', next: 'next' })).flags, expected, start);
  const svelte = await planOf({ start: 'vite --host' }, { '@sveltejs/adapter-node': '1' });
  assert.match(svelte.flags.join(), /^--build 'npm run build' --serve 'PROTOCOL_HEADER=\S+ node build'$/);
  const Procfile = 'web: yarn dev';
  const declared = await detectIn(
    memoryFiles({ Procfile, 'package.json': '{"scripts": {"dev": "next", "build": "b"}}' }),
  );
  assert.deepEqual(declared.ok && flagsOf(declared.value.warnings), [next]);
});

test("a platform's empty build script turns the build off", async () => {
  for (const name of ['gcp-build', 'heroku-postbuild'])
    assert.deepEqual(await planOf({ [name]: '' }), { builds: [], flags: ["--build 'npm run build'"] });
  assert.deepEqual(await planOf({ 'heroku-postbuild': '', 'gcp-build': 'x' }), {
    builds: ['npm run gcp-build'],
    flags: [],
  });
});

test("other platforms' hooks are named with the whole build command", async () => {
  const flag = "--build 'npm run heroku-prebuild && npm run build && npm run heroku-cleanup'";
  assert.deepEqual((await planOf({ 'heroku-prebuild': 'x', 'heroku-cleanup': 'x' })).flags, [flag, flag]);
  assert.deepEqual((await planOf({ 'vercel-build': 'x' })).flags, ["--build 'npm run vercel-build'"]);
});
