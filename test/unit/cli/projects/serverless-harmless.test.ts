// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the variables of serverless.yml look like templates
/** Settings that get a warning only with values that change the function. */
import assert from 'node:assert/strict';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { bundleCode } from '../../../../cli/projects/packaging/bundles.ts';
import { scratch } from '../../../support/builders/directories.ts';
import { contentsOf, type Files, loadService } from './on-disk.ts';
import { planOf, read, refusal, serverless, warningsOf } from './read.ts';

/** Returns 'refused', 'warned', or the listed paths other than those of plugins. */
function outcomeOf(text: string, files: Files = {}): string {
  try {
    const { findings, questions } = read(text, { files });
    assert.deepEqual(questions, []);
    if (findings.some(({ warning }) => warning)) return 'warned';
    return findings.flatMap(({ path }) => (path.startsWith('plugins') ? [] : path)).join();
  } catch (error) {
    if (error instanceof Error && error.name === 'ProjectError') return 'refused';
    throw error;
  }
}

const python = (settings: object, runtime = 'python3.13'): string =>
  serverless(
    [],
    [`runtime: ${runtime}`],
    `plugins: [serverless-python-requirements]\ncustom: {pythonRequirements: ${JSON.stringify(settings)}}`,
  );

function generatedBy(...given: Parameters<typeof planOf>) {
  const code = planOf(...given).functions[0]?.code;
  return code?.type === 'path' ? code.generated : null;
}

test("pip's options for indexes go into a pip.conf beside the requirements", () => {
  const pipCmdExtraArgs = [
    '-i https://a.example/s',
    '--extra-index-url=https://b.example',
    '--pre',
    '-f',
    'wheels',
    '--trusted-host a.example',
  ];
  const text = python({ pipCmdExtraArgs });
  const lines = (wheels: string) =>
    `\n[install]\nindex-url = https://a.example/s\nextra-index-url = https://b.example\npre = true\nfind-links = ${wheels}\ntrusted-host = a.example\n`;
  assert.deepEqual(generatedBy(text), { 'pip.conf': lines('./wheels') });
  assert.equal(outcomeOf(text), '');
  const files = { 'requirements.txt': 'a', 'src/requirements.txt': 'b', 'src/pip.conf': '[global]' };
  assert.deepEqual(generatedBy(text.replace('app.', 'src/app.'), { files }), {
    'src/requirements.txt': 'a',
    'src/pip.conf': `[global]${lines('./../wheels')}`,
  });
  assert.equal(
    generatedBy(python({ pipCmdExtraArgs: ['--index-url', 'https://pypi.org/simple'] })),
    undefined,
  );
});

test("an index's credentials never reach the bundle", () => {
  const answers = { 'ssm:/token': 'hunter2' };
  const text = python({ pipCmdExtraArgs: ['--index-url', 'https://me:${ssm:/token}@a.example/s'] });
  assert.deepEqual(generatedBy(text, { answers }), {
    'pip.conf': '\n[install]\nindex-url = https://a.example/s\n',
  });
  assert.match(read(text, { answers }).findings[0]?.path ?? '', /pipCmdExtraArgs \(--index-url\)/);
  const withOption = (word: string) => warningsOf(python({ pipCmdExtraArgs: [word] }), { answers });
  const discreet = /^(?!.*hunter2).*pipCmdExtraArgs/;
  assert.throws(() => withOption('-i https://a.example/${ssm:/token}'), refusal(discreet));
  assert.match(withOption('${ssm:/token}'), discreet);
});

test("the Python plugin's other settings get a warning only if they select packages for a Python function", () => {
  const path = 'custom.pythonRequirements';
  for (const [settings, expected] of [
    [{ pipCmdExtraArgs: ['--no-deps'] }, `${path}.pipCmdExtraArgs (--no-deps)`],
    [{ pipCmdExtraArgs: ['--platform', 'linux'] }, `${path}.pipCmdExtraArgs (--platform)`],
    [{ pipCmdExtraArgs: ['--platform'] }, 'warned'],
    [{ pipCmdExtraArgs: ['--index-url'] }, 'refused'],
    [{ pipCmdExtraArgs: ['-c pins.txt'] }, 'warned'],
    [{ pipCmdExtraArgs: ['-U', 'six'] }, 'warned'],
    [{ dockerExtraFiles: ['/usr/lib64/libpq.so.5'] }, `${path}.dockerExtraFiles`],
    [{ dockerExtraFiles: ['/usr/lib64/libpq.so.5', '/usr/bin/convert'] }, 'warned'],
    [{ poetryOnlyGroups: ['main'], vendor: '', zip: false, dockerSsh: false }, ''],
    [{ poetryOnlyGroups: ['web'] }, 'warned'],
  ] as const) {
    assert.equal(outcomeOf(python(settings)), expected, JSON.stringify(settings));
    assert.equal(outcomeOf(python(settings, 'nodejs22.x')), '');
  }
});

test("a bundler's option is listed if the sources behave the same without it", () => {
  const files = { 'tsconfig.json': '{"compilerOptions": {"paths": {"@lib/*": ["src/lib/*"]}}}' };
  const esbuild = (settings: object) =>
    outcomeOf(
      serverless([], [], `plugins: [serverless-esbuild]\ncustom: {esbuild: ${JSON.stringify(settings)}}`),
      files,
    );
  for (const [key, harmless, harmful] of [
    ['alias', { '@lib': './src/lib' }, { '@lib': './src/mock' }],
    ['loader', { '.node': 'copy', '.ts': 'ts' }, { '.node': 'copy', '.html': 'text' }],
    ['banner', { js: "require('source-map-support').install();" }, { js: "require('./patch');" }],
    ['footer', { js: '// built' }, { js: 'start()' }],
    ['drop', ['console', 'debugger'], ['other']],
    ['pure', ['console.log'], ['audit']],
    ['conditions', ['node'], ['node', 'development']],
    ['mainFields', ['module', 'main'], ['browser']],
  ] as const)
    assert.deepEqual(
      [esbuild({ [key]: harmless }), esbuild({ [key]: harmful })],
      [`custom.esbuild.${key}`, 'warned'],
    );
  const scripts = (...all: string[]) => esbuild({ packagerOptions: { scripts: all } });
  assert.equal(
    scripts('rm -rf node_modules/sharp', 'npm install --arch=x64 --platform=linux sharp', 'npm rebuild'),
    'custom.esbuild.packagerOptions.scripts',
  );
  for (const script of ['npx prisma generate', 'npm install left-pad', 'npm rebuild && make'])
    assert.equal(scripts(script), 'warned');
  const webpack = (script: string) =>
    outcomeOf(serverless([], [], 'plugins: [serverless-webpack]'), { 'webpack.config.js': script });
  assert.equal(webpack("new webpack.DefinePlugin({ 'global.GENTLY': false })"), '');
  assert.equal(webpack("new webpack.DefinePlugin({ 'global.GENTLY': false, A: 1 })"), 'warned');
});

test('a plugin that rewrites the service gets a warning only if its settings can change a function', () => {
  const outcome = (plugin: string, custom: object, lines: string[] = []) =>
    outcomeOf(serverless(lines, [], `plugins: [serverless-${plugin}]\ncustom: ${JSON.stringify(custom)}`));
  const yes = '"${sls:stage}" == "dev"';
  const no = "'${sls:stage}' !== 'dev'";
  for (const [rule, expected] of [
    [{ If: 'any()', Set: { 'provider.profile': 'a' }, ElseExclude: ['functions.fn.vpc.subnetIds'] }, ''],
    [{ If: no, Exclude: ['functions.fn'] }, ''],
    [{ If: yes, ElseSet: { 'provider.timeout': 1 } }, ''],
    [{ ExcludeIf: { 'functions.fn': no } }, ''],
    [{ If: yes, Set: { 'functions.fn.events.0.http.private': true } }, 'refused'],
    [{ If: no, Set: { 'a.private': true }, ElseSet: { 'provider.timeout': 1 } }, 'warned'],
    [{ If: yes, Exclude: ['provider.role', 'functions.fn'] }, 'warned'],
    [{ If: false, ElseSet: { 'provider.timeout': 1 } }, 'warned'],
    [{ If: `${no} || true`, Set: { 'provider.timeout': 1 } }, 'warned'],
    [{ If: 'any()', ElseExclude: 'functions.fn' }, 'warned'],
    [{ ExcludeIf: { 'functions.fn': 'any()' } }, 'warned'],
  ] as const)
    assert.equal(outcome('plugin-ifelse', { serverlessIfElse: [rule] }), expected, JSON.stringify(rule));
  const enabled = (value: string) =>
    outcome('plugin-conditional-functions', {}, [`enabled: ${JSON.stringify(value)}`]);
  assert.deepEqual([yes, 'true', no, 'any()'].map(enabled), [
    'functions.fn.enabled',
    'functions.fn.enabled',
    'warned',
    'warned',
  ]);
  assert.equal(outcome('plugin-conditional-functions', {}), '');
  for (const [plugin, key] of [
    ['import-config-plugin', 'import'],
    ['env-generator', 'envFiles'],
    ['package-external', 'packageExternal'],
  ] as const)
    assert.deepEqual([outcome(plugin, {}), outcome(plugin, { [key]: ['a'] })], ['', 'warned']);
  assert.equal(outcome('plugin-chrome', {}), 'warned');
});

test('a change to a generated resource is listed if the function runs the same without it', () => {
  const events = 'events: [schedule: rate(1 day), eventBridge: {schedule: rate(3 days)}]';
  const outcome = (id: string, properties: string, rest = '') =>
    outcomeOf(
      serverless([events], [], `resources: {Resources: {${id}: {Properties: {${properties}}}}}\n${rest}`),
    ).replace(`resources.Resources.${id}`, '');
  assert.equal(outcome('FnLambdaFunction', 'Layers: [arn]'), '.Properties.Layers');
  assert.equal(outcome('FnLambdaFunction', 'Layers: [arn]', 'layers: {a: {path: a}}'), 'warned');
  assert.equal(outcome('FnLambdaFunction', 'Layers: ["arn:layer:LambdaAdapterLayerX86:1"]'), 'warned');
  assert.equal(
    outcome('FnEventsRuleSchedule1', 'Targets: [RetryPolicy: {a: 1}]'),
    '.Properties.Targets[0].RetryPolicy',
  );
  assert.equal(outcome('FnEventsRuleSchedule1', 'Targets: [Arn: other]'), 'warned');
  assert.equal(outcome('Rule2EventBridgeRule', 'Description: text'), '');
  assert.equal(outcome('Rule2EventBridgeRule', 'Description: text, State: DISABLED'), 'warned');
});

test('a pattern that starts with ../ packs the files without those parts', async () => {
  const paths =
    'a/api/app.js a/api/lib/own.js a/lib/own.js a/lib/x.js a/lib/test/t.js a/lib/.git/c a/top.js a/node_modules/m.js far/f.js';
  const packed = async (...patterns: string[]) => {
    using directory = scratch({
      ...Object.fromEntries(paths.split(' ').map((path) => [path, path])),
      'a/api/serverless.yml': serverless([], [], `package: ${JSON.stringify({ patterns })}`),
    });
    symlinkSync('.', join(directory.path, 'a/lib/loop'));
    symlinkSync('none', join(directory.path, 'a/lib/broken'));
    const project = await loadService(join(directory.path, 'a/api'));
    const code = project.plan?.functions[0]?.code;
    assert.ok(code?.type === 'path');
    return contentsOf(await bundleCode(code, project, join(directory.path, 'scratch')));
  };
  const own = { 'app.js': 'a/api/app.js', 'lib/own.js': 'a/api/lib/own.js' };
  assert.deepEqual(await packed('../none/**', '../node_modules/**', '!../lib/**'), own);
  assert.deepEqual(await packed('../lib/**', '!../lib/test/**'), { ...own, 'lib/x.js': 'a/lib/x.js' });
  assert.deepEqual(await packed('../*.js', '../../far/f.js'), {
    ...own,
    'top.js': 'a/top.js',
    'far/f.js': 'far/f.js',
  });
  const layer = (pattern: string) =>
    serverless(
      ['layers: [Ref: ALambdaLayer]'],
      [],
      `layers: {a: {path: a, package: {patterns: [${pattern}]}}}`,
    );
  assert.deepEqual([outcomeOf(layer('../b')), outcomeOf(layer('b'))], ['layers.a.package.patterns', '']);
});

test("a missing Go program is built by the Makefile's target build, if that compiles it in a module", () => {
  const text = serverless(['runtime: go1.x']).replace('app.handler', 'bin/a');
  const Makefile =
    'deploy:\n\tgo build -o bin/b b.go\nbuild: clean\n\tenv GOOS=linux go build -o ./bin/a a.go\n';
  const { code, config } = planOf(text, { files: { Makefile, 'go.mod': '' } }).functions[0] ?? assert.fail();
  assert.equal(config.runtime, 'provided.al2023');
  assert.match(code.type === 'path' ? (code.recipe?.script ?? '') : '', /^make build\n.*bin\/a.*bootstrap/s);
  const nested = 'build:\n\tcd src && go build -o ../bin/a a.go && cd ..';
  assert.equal(outcomeOf(text, { Makefile: nested, 'src/go.mod': '' }), '');
  assert.equal(outcomeOf(text, { 'bin/a': '' }), '');
  assert.throws(() => planOf(text, { files: { Makefile } }), refusal(/go build -o bin\/a/));
  assert.equal(outcomeOf(text.replace('bin/a', 'bin/b'), { Makefile, 'go.mod': '' }), 'refused');
});

test('a plugin that could remove or protect a route or a URL is refused', () => {
  const files = {
    'a.yml': 'provider: {timeout: 9}',
    'b.yml': 'provider: {endpointType: PRIVATE}',
    'c.yml': 'custom: {import: b.yml}',
  };
  const rule = (change: object) => ({ serverlessIfElse: [{ If: true, ...change }] });
  for (const endpoint of ['url: true', 'events: [http: GET a]', 'events: [httpApi: GET /a]'])
    for (const [plugin, custom, expected] of [
      ['plugin-ifelse', rule({ Exclude: ['functions.fn'] }), 'refused'],
      ['plugin-ifelse', rule({ Exclude: ['functions.fn.events.0'] }), 'refused'],
      ['plugin-ifelse', rule({ Set: { 'functions.fn.url': false } }), 'refused'],
      [
        'plugin-ifelse',
        rule({ Set: { 'resources.extensions.A.Properties.AuthType': 'AWS_IAM' } }),
        'refused',
      ],
      ['plugin-ifelse', { ...rule({ Set: '${self:custom.a}' }), a: { 'a.private': true } }, 'refused'],
      ['plugin-ifelse', rule({ Exclude: ['functions.other', 'functions.fn.timeout'] }), 'warned'],
      ['plugin-conditional-functions', {}, 'refused'],
      ['import-config-plugin', { import: 'a.yml' }, 'warned'],
      ['import-config-plugin', { import: ['a.yml', 'b.yml'] }, 'refused'],
      ['import-config-plugin', { import: ['c.yml'] }, 'refused'],
      ['import-config-plugin', { import: ['a-package'] }, 'refused'],
    ] as const) {
      const rest = `plugins: [serverless-${plugin}]\ncustom: ${JSON.stringify(custom)}`;
      assert.equal(outcomeOf(serverless([endpoint, 'enabled: false'], [], rest), files), expected, rest);
    }
});
