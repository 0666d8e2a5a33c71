/** What a deployment says about the files that it does not read or serve. */
import assert from 'node:assert/strict';
import { chmodSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { openBundleFiles } from '../../../../../node/code/bundle/files.ts';
import { Project } from '../../../../../node/code/plans/project.ts';
import { startObstacles } from '../../../../../node/master/functions/start-scripts.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import type { FunctionConfig } from '../../../../../protocols/schema/function-config.ts';
import { scratch } from '../../../../support/builders/directories.ts';
import { setUpStages } from './stages-fixture.ts';

type Files = Record<string, string>;

const PROCFILE = 'web: node a.js\nrelease: node migrate.js';
const SERVER = { 'a.js': '', 'package.json': '{"scripts": {"start": "node a.js"}}' };
const HANDLER = { 'app.py': 'def handler(event): pass' };
const NAMED = /^.*(?: is not read|refers to|more links| save ).*$/gm;

function setUp(t: TestContext) {
  const stages = setUpStages(t);
  stages.apply({ type: 'feature-level', level: SUPPORTED_LEVEL, members: [] });
  let count = 0;
  const named = async (files: Files, config: FunctionConfig = {}): Promise<string[]> => {
    await stages.deploy(files, { name: `f${count++}`, ...config });
    return stages.said().match(NAMED) ?? [];
  };
  return { ...stages, named };
}

test('a misnamed Procfile is named in the plan and the result, and is not used', async (t) => {
  const { deploy, said, functions, requestFor } = setUp(t);
  for (const [at, name] of ['procfile', 'Procfile.txt'].entries()) {
    const files = { ...SERVER, [name]: PROCFILE };
    const line = `${name} is not read, so its release command is not run: rename it to Procfile`;
    const plan = await functions.service.plan(requestFor(files, {}));
    assert.ok(plan.ok && plan.value.warnings.includes(line), 'the plan');
    assert.deepEqual(await deploy(files, {}), [at + 1], 'no release has run');
    assert.deepEqual(said().match(NAMED), [line]);
  }
});

test('it is named if nothing is detected, or if the server does not start', async (t) => {
  const { deploy, said } = setUp(t);
  assert.deepEqual(await deploy({ 'a.js': '', procfile: PROCFILE }, {}), ['BAD_REQUEST']);
  assert.match(said(), /rename it to Procfile$/);
  const failing = { environment: { LOAD: 'failed' } };
  assert.deepEqual(await deploy({ ...SERVER, procfile: PROCFILE }, failing), ['UNPROCESSABLE']);
  assert.match(said(), /rename it to Procfile/);
});

test('the release command is mentioned only if none runs, and rich text must be saved again', async (t) => {
  const { named } = setUp(t);
  const plain = ['procfile is not read: rename it to Procfile'];
  assert.deepEqual(await named({ ...SERVER, procfile: 'web: node a.js' }), plain);
  assert.deepEqual(await named({ ...SERVER, procfile: PROCFILE }, { release: 'true' }), plain);
  assert.deepEqual(await named({ ...HANDLER, 'fsched.json.rtf': '' }), [
    'fsched.json.rtf is not read: save it as plain text, named fsched.json',
  ]);
});

test('each file is named where it would be read', async (t) => {
  const { named } = setUp(t);
  for (const [files, expected] of [
    [
      { 'src/app.py': HANDLER['app.py'], 'src/requirement.txt': 'six' },
      /^src\/requirement\.txt .* requirements\.txt$/,
    ],
    [{ ...SERVER, profile: 'export A=1' }, /^profile .* \.profile$/],
    [{ ...SERVER, Procfile: 'web: a', '.profile.txt': 'export A=1' }, /^\.profile\.txt .* \.profile$/],
    [{ ...SERVER, 'Procfile.yml': PROCFILE }, /^Procfile\.yml .* Procfile$/],
    [{ ...SERVER, 'fsched.yaml': 'url: public' }, /as JSON, named fsched\.json$/],
    [{ ...SERVER, Profile: 'web: node a.js' }, /^Profile .* Procfile$/],
    [{ ...SERVER, '.profile.d/a.sh.txt': '' }, /^\.profile\.d\/a\.sh\.txt .* a\.sh$/],
    [{ 'a.js': '', 'package.json ': '{}' }, /^"package\.json " .* package\.json$/],
    [{ 'a.c': '', 'b.c': '', 'Dockerfile.txt': '' }, /^Dockerfile\.txt .* Dockerfile$/],
    [{ 'template.yaml.txt': '' }, /^template\.yaml\.txt .* template\.yaml$/],
    [{ 'Index.html': '', 'a.css': '' }, /^Index\.html .* index\.html$/],
  ] as const)
    assert.match((await named(files)).join('\n'), expected);
  assert.match((await named({ 'dist/index.htm': '' }, { static: 'dist' })).join(), /^dist\/index\.htm /);
});

test('other files cause no warning', async (t) => {
  const { named, script } = setUp(t);
  for (const files of [
    { ...SERVER, Procfile: 'web: node a.js', 'Procfile (1)': PROCFILE },
    { ...SERVER, 'profile.txt': 'web: https://example.org', 'Requirements.rtf': '', runtime: 'a' },
    { ...SERVER, 'docs/procfile': PROCFILE, 'docs/Package.json': '' },
    { ...SERVER, dockerfile: '', 'index.htm': '', 'old.js.txt': '', dockerignore: '' },
    { ...HANDLER, 'requirement.txt': '', 'pyproject.toml': '# file = ["requirement.txt"]' },
    { 'src/app.py': HANDLER['app.py'], 'src/procfile': PROCFILE },
  ])
    assert.deepEqual(await named(files), [], Object.keys(files).join());
  assert.deepEqual(await named({ ...SERVER, procfile: '' }, { serve: 'node a.js procfile' }), []);
  // The result of a build lacks the Procfile.
  script.built = { ...SERVER, procfile: '' };
  assert.deepEqual(await named({ ...script.built, Procfile: 'web: node a.js' }, { build: 'make' }), []);
});

test('an enclosing folder is named if it hides a file', async (t) => {
  const { named } = setUp(t);
  const remedy = 'deploy shop/ itself, or pack its contents without the enclosing folder';
  const handler = { 'shop/app.py': HANDLER['app.py'], 'shop/package.json': '{}' };
  assert.deepEqual(await named({ '.DS_Store': '', 'shop/package.json': '{}', 'shop/lib/a.js': '' }), [
    `shop/package.json is not read: ${remedy}`,
  ]);
  assert.deepEqual(await named({ ...handler, 'shop/Procfile': PROCFILE }), [
    `shop/Procfile is not read, so its release command is not run: ${remedy}`,
  ]);
  assert.deepEqual(await named(handler), []);
  assert.deepEqual(await named({ 'shop/index.html': '' }, { static: '.' }), [
    'shop/index.html is not read as the top page: use --static shop/',
  ]);
  assert.deepEqual(await named({ 'shop/index.html': '' }, { static: 'shop' }), []);
  assert.deepEqual(await named({ ...handler, 'shop/Procfile': PROCFILE, 'tools/a': '' }), []);
});

test('a started shell script that a Windows editor has saved is named', async (t) => {
  const { named } = setUp(t);
  const scripts = (start: string) => ({ 'package.json': JSON.stringify({ scripts: { start } }) });
  const crlf = '#!/usr/bin/env bash\r\nnode a.js\r\n';
  assert.match((await named({ Procfile: 'web: ./bin/web', 'bin/web': crlf })).join(), /CR LF.* bin\/web /);
  assert.match((await named({ ...scripts('sh a.sh'), 'a.sh': '\ufeffA=1' })).join(), /order mark.* a\.sh /);
  const others = { 'a.js': '#!/usr/bin/env node\r\n', 'a.sh': 'true\n', 'unused.sh': crlf };
  assert.deepEqual(await named({ ...scripts('sh a.sh && node a.js'), ...others }), []);
});

test('a failed start names a script that cannot be executed, and a package that is not installed', async (t) => {
  const { deploy, said } = setUp(t);
  const advice = async (start: string, config: FunctionConfig = { environment: { LOAD: 'failed' } }) => {
    const manifest = JSON.stringify({ scripts: { start }, devDependencies: { tool: '1', vite: '1' } });
    await deploy({ 'package.json': manifest, 'a.js': '', 'run.sh': 'true' }, config);
    return said().match(/^\S+(?= is not executable| is only in)/gm) ?? [];
  };
  assert.deepEqual(await advice('bin/built && ./run.sh'), ['run.sh']);
  assert.deepEqual(await advice('A=1 tool a.js'), ['tool']);
  assert.deepEqual(await advice('sh ./run.sh tool'), []);
  assert.deepEqual(await advice('vite'), [], 'a development server has advice of its own');
  assert.deepEqual(await advice('./run.sh; tool', {}), [], 'the server has started');
});

test('an executable script is no obstacle', async () => {
  using root = scratch({ 'run.sh': 'true' });
  chmodSync(root.at('run.sh'), 0o755);
  const project = new Project(await openBundleFiles(root.path));
  assert.deepEqual(await startObstacles(root.path, project, './run.sh'), []);
});

test('a package that is also in "dependencies" is no obstacle', async () => {
  const manifest = { dependencies: { tool: '1' }, devDependencies: { tool: '1' } };
  using root = scratch({ 'package.json': JSON.stringify(manifest) });
  const project = new Project(await openBundleFiles(root.path));
  assert.deepEqual(await startObstacles(root.path, project, 'tool a.js'), []);
});

const SITE = {
  'index.html': `<link rel=stylesheet href=css/a.css><script src="/base/app.js?v=1"></script><a href='about'>
    <img src="IMG/a%20b.png"><a href="gone.html"><a href="/"><a href="Dockerfile">`,
  'about/index.html': '<img src="../.assets/a.png">',
  'css/a.css': 'a { background: url("../Logo.svg") }',
  'unlinked.html': '<script src="unused.js"></script>',
  '.assets/a.png': '',
  'img/a b.png': '',
  'logo.svg': '',
  Dockerfile: '',
};
const BROKEN = [
  'index.html refers to base/app.js, which is not in the site',
  'index.html refers to "IMG/a b.png", but the file is spelled "img/a b.png"',
  'index.html refers to Dockerfile, which is hidden, because it configures a host or is a link out of the site',
  'css/a.css refers to Logo.svg, but the file is spelled logo.svg',
  'about/index.html refers to .assets/a.png, which is hidden, like all dot files and settings',
];

test('a site names what its pages need and it does not serve, also after a build', async (t) => {
  const { named, script } = setUp(t);
  const problems = (lines: readonly string[]) => lines.map((line) => line.split(':')[0]);
  assert.deepEqual(problems(await named(SITE, { static: '.' })), BROKEN);
  script.built = Object.fromEntries(Object.entries(SITE).map(([path, text]) => [`dist/${path}`, text]));
  const source = { 'index.html': '<script src="main.ts"></script>' };
  assert.deepEqual(problems(await named(source, { static: 'dist', build: 'make' })), BROKEN);
});

test('a link without its extension leads to the page', async (t) => {
  const files = { 'index.html': '<a href=about>', 'about.html': '<script src=gone.js></script>' };
  assert.match((await setUp(t).named(files, { static: '.' })).join(), /^about\.html refers to gone\.js/);
});

test('only the first broken links are named', async (t) => {
  const page = [...'abcdefg'].map((name) => `<script src=${name}.js></script>`).join('');
  const lines = await setUp(t).named({ 'index.html': page }, { static: '.' });
  assert.deepEqual(lines.slice(5), ['2 more links of the site are broken']);
});

test('the advice to run Cargo with --release does not hide that migrations are not run', async (t) => {
  const { deploy, said } = setUp(t);
  await deploy({ 'a.js': '', 'Cargo.toml': '', 'alembic.ini': '' }, { serve: 'node a.js' });
  assert.match(said(), /cargo build --release/);
  assert.match(said(), /no command runs the migrations of alembic\.ini/);
});
