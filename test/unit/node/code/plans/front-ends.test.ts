import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Project } from '../../../../../node/code/plans/project.ts';
import { planProject } from '../../../../support/detection.ts';
import { memoryFiles } from '../../../../support/memory-files.ts';

type Files = Record<string, string>;

async function planOf(files: Files) {
  const plan = await planProject(new Project(memoryFiles(files)));
  assert.ok(plan.ok && plan.value);
  return { builds: plan.value.builds.map(({ command }) => command), remarks: plan.value.remarks };
}

const UI = { scripts: { build: 'vite build' }, devDependencies: { vite: '7' } };
const MAIN = 'package main\nfunc main() {}';
const embedding = (patterns: string) =>
  `package ui\nimport "embed"\n//go:embed ${patterns}\nvar files embed.FS`;
const SHOP = {
  'go.mod': 'module example.com/shop // a shop',
  'go.sum': '',
  'main.go': 'package main\nimport "example.com/shop/routes"\nfunc main() {}',
  'routes/a.go': '/* type */\npackage routes\nimport (\n\t_ "example.com/shop/ui"\n)',
  'ui/a.go': embedding('dist/*'),
  'ui/package.json': JSON.stringify(UI),
};
const GO_BUILD = 'go build -o bin/server .';
const UI_BUILD = '(cd ui && npm install --include=dev && npm run build && rm -rf node_modules)';

test('a front end is built first if a Go program embeds its missing output', async () => {
  for (const patterns of ['dist/*', 'all:dist', 'a.go "my dist"\r', '`dist/a*.js`'])
    assert.deepEqual(await planOf({ ...SHOP, 'ui/a.go': embedding(patterns) }), {
      builds: [UI_BUILD, GO_BUILD],
      remarks: [],
    });
});

test('a file that only a tag would leave out counts', async () => {
  const { builds } = await planOf({
    ...SHOP,
    'ui/a.go': `//go:build !dev\n// +build !dev\r\n\n${embedding('dist')}`,
  });
  assert.deepEqual(builds, [UI_BUILD, GO_BUILD]);
});

test('a Go program that may compile without its front end is built alone', async () => {
  const changes: Files[] = [
    { 'ui/dist/assets/a.js': '' },
    { 'ui/a.go': embedding('static'), 'ui/static/a.png': '' },
    { 'ui/a.go': embedding('*.json all:a.go "a.go"\r') },
    { 'ui/a.go': `//go:build release\n\n${embedding('dist')}` },
    { 'ui/a.go': `//go:build !linux\n\n${embedding('dist')}` },
    { 'ui/a.go': '', 'ui/a_windows.go': embedding('dist') },
    { 'ui/a.go': `package ui\nconst example = \`${embedding('dist')}\`` },
    { 'main.go': `${MAIN}\nvar name = "example.com/shop/ui"` },
    { 'package.json': '{}' },
    { 'ui/package.json': '{}' },
  ];
  for (const change of changes)
    assert.deepEqual((await planOf({ ...SHOP, ...change })).builds, [GO_BUILD], JSON.stringify(change));
});

test('a front end replaces the placeholder that a Go program embeds, but its build may fail', async () => {
  const optional = (script: string) =>
    new RegExp(`^\\{ \\(cd ui .* npm run ${script} .*\\) \\|\\| echo .*; \\},go build`);
  const buildsOf = async (files: Files) => (await planOf({ ...SHOP, ...files })).builds.join();
  assert.match(await buildsOf({ 'ui/dist/.gitkeep': '' }), optional('build'));
  const outside = { 'ui/a.go': '', 'routes/b.go': embedding('dist/*'), 'routes/dist/index.html': '' };
  const scripts = { ...UI.scripts, release: 'vite build --outDir=../routes/dist' };
  assert.match(
    await buildsOf({ ...outside, 'ui/package.json': JSON.stringify({ scripts }) }),
    optional('release'),
  );
  assert.match(
    await buildsOf({ ...outside, 'ui/vite.config.ts': "outDir: '../routes/dist'" }),
    optional('build'),
  );
  assert.equal(await buildsOf(outside), GO_BUILD);
});

test("a front end is installed by its lock file's package manager", async () => {
  const cases: [Files, RegExp][] = [
    [{ 'ui/package-lock.json': '' }, /npm ci /],
    [{ 'ui/npm-shrinkwrap.json': '' }, /npm ci /],
    [{ 'ui/yarn.lock': '' }, /yarn@1 install .* --network-timeout/],
    [{ 'ui/bun.lock': '' }, /bun@1 install/],
    [{ 'ui/pnpm-lock.yaml': "lockfileVersion: '6.0'" }, /pnpm@8\./],
    [
      { 'ui/package.json': JSON.stringify({ ...UI, packageManager: 'pnpm@9.7.0;x' }) },
      /pnpm@9\.7\.0 install/,
    ],
    [{ 'ui/yarn.lock': '', 'ui/package.json': '{"scripts": {"build": "yarn a"}}' }, /yarn@1 run build/],
    [{ 'ui/yarn.lock': '' }, / npm run build/],
    [{ 'ui/yarn.lock': '__metadata:' }, /^go build/],
  ];
  for (const [change, expected] of cases)
    assert.match((await planOf({ ...SHOP, ...change })).builds.join(), expected);
});

test('a front end that nothing builds gets a warning with the whole build command', async () => {
  const files = { ...SHOP, 'main.go': MAIN };
  assert.deepEqual((await planOf(files)).remarks, [
    `the "build" script of ui/package.json is not run: if pages are missing, add --build '${UI_BUILD} && ${GO_BUILD}'`,
  ]);
  const changes: Files[] = [
    { 'ui/dist/index.html': '' },
    { 'package.json': JSON.stringify(UI) },
    { 'ui/package.json': JSON.stringify({ scripts: UI.scripts }), 'docs/package.json': JSON.stringify(UI) },
  ];
  for (const change of changes) assert.deepEqual((await planOf({ ...files, ...change })).remarks, []);
});

test("a generator in a Go module's top-level library does not hide the program", async () => {
  const files = { 'go.mod': '', 'go.sum': '', 'a.go': `//go:build mine\n\n${MAIN}`, 'cmd/web/a.go': MAIN };
  assert.deepEqual((await planOf({ ...files, 'b.go': 'package shop' })).builds, [`${GO_BUILD}/cmd/web`]);
  assert.deepEqual((await planOf({ ...files, 'b.go': '// +build tools\n\npackage tools' })).builds, [
    GO_BUILD,
  ]);
});

test('a top-level library may embed the front end, but a similar directory does not count', async () => {
  const files = { ...SHOP, 'cmd/a.go': 'package main\nimport "example.com/shop"\nfunc main() {}' };
  const buildsOf = async (pattern: string) =>
    (await planOf({ ...files, 'main.go': embedding(pattern) })).builds;
  assert.deepEqual(await buildsOf('ui/dist'), [UI_BUILD, `${GO_BUILD}/cmd`]);
  assert.deepEqual(await buildsOf('ui2/dist'), [`${GO_BUILD}/cmd`]);
});
