/**
 * Compares fsched's interpretation of serverless.yml with the real Serverless Framework 3, which is installed from npm.
 * Version 4 needs an account, so it is not run: its keys are listed here, and cases say where it differs.
 * TEST_SERVERLESS_TOOLS names a directory in which the packages are already installed.
 */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import * as fc from 'fast-check';
import { stringify } from 'yaml';
import { serviceVerdicts } from '../../cli/projects/serverless/verdicts.ts';
import { scratch } from '../support/builders/directories.ts';
import { SERVICE } from '../support/project-samples.ts';
import { keysWithoutVerdict, misreadValues } from '../support/schema-verdicts.ts';
import { CASES, type Case, COMBINATIONS } from '../support/serverless/cases.ts';
import { Framework, type Json } from '../support/serverless/framework.ts';
import { packagedView, plannedView } from '../support/serverless/views.ts';

const TABLE = serviceVerdicts({ uses: () => true, installsRequirements: true, generatedIds: new Map() });

/** The keys that version 4 adds, from its documentation and the defaults of its Python support. */
const VERSION_4 = {
  '': 'stages build licenseKey state appSync ai mcp sandboxes',
  'stages.*': 'params resolvers observability',
  'build.esbuild':
    'bundle external packages exclude buildConcurrency minify outExtension format sourcemap metafile configFile',
  provider: 'build resolver domain domains capacityProviders enableLegacyDeploymentBucket',
  'provider.apiGateway': 'timeoutInMillis',
  'provider.apiGateway.endpoint': 'accessMode disable securityPolicy',
  'functions.*': 'build iam capacityProvider durableConfig recursiveLoop tenancy',
  'functions.*.provisionedConcurrency': 'executions alias',
  'functions.*.events.http': 'timeoutInMillis',
  'custom.pythonRequirements':
    'enabled installer useUv uvWithGroups uvWithoutGroups uvOnlyGroups uvOptionalDependencies',
};

/** Returns those of `names` that have no verdict of their own at `path`. */
function missingAt(path: string, names: Iterable<string>): string[] {
  const nested = (inner: Json, key: string) =>
    key === '*' ? { additionalProperties: inner } : { properties: { [key]: inner } };
  const leaf = { properties: Object.fromEntries([...names].map((name) => [name, {}])) };
  return keysWithoutVerdict(path.split('.').filter(Boolean).reduceRight(nested, leaf), TABLE);
}

let framework: Framework;
before(async () => {
  framework = await Framework.install(process.env.TEST_SERVERLESS_TOOLS);
});
after(() => framework.remove());

test("every key of the framework's schema has a verdict", async () => {
  const schema = await framework.schema();
  const { events } = (Object.values(schema.properties.functions.patternProperties)[0] as Json).properties;
  assert.ok(events.items.anyOf.length > 15, 'the schema lacks the events of the built-in plugins');
  // The framework adds this event only to keep a list in its schema from being empty.
  assert.deepEqual(keysWithoutVerdict(schema, TABLE), ['.functions.*.events.__schemaWorkaround__']);
});

test("the values of the framework's schema are accepted, and no other is read as one of them", async () => {
  assert.deepEqual(misreadValues(await framework.schema(), SERVICE), []);
});

test('every setting of the Python, esbuild and dotenv plugins has a verdict', () => {
  const source = (path: string) => readFileSync(join(framework.modules, path), 'utf8');
  const namesIn = (text: string, pattern: RegExp) => [...text.matchAll(pattern)].map(([, name = '']) => name);
  const fieldsOf = (file: string, name: string) =>
    namesIn(
      new RegExp(`interface ${name}\\b[^]*?\\n}`).exec(source(file))?.[0] ?? '',
      /^(?: {2}| {4})(\w+)\??:/gm,
    );
  const python = [
    'index.js',
    ...readdirSync(join(framework.modules, 'serverless-python-requirements/lib')).map(
      (name) => `lib/${name}`,
    ),
  ]
    .map((file) => source(`serverless-python-requirements/${file}`))
    .join('');
  const dotenv = source('serverless-dotenv-plugin/src/index.js');
  const types = 'serverless-esbuild/dist/types.d.ts';
  for (const [path, names] of [
    ['custom.pythonRequirements', namesIn(python, /\boptions\.(\w+)\b(?!\()/g)],
    ['functions.*', namesIn(python, /\b(?:f|func|funcOptions)\.(\w+)/g)],
    // The plugin computes `dotenvParserPath` itself.
    ['custom.dotenv', namesIn(dotenv, /this\.config\.(?!dotenvParserPath)(\w+)/g)],
    ['custom.dotenv.required', namesIn(dotenv, /this\.config\.required\.(\w+)/g)],
    ['custom.esbuild', fieldsOf(types, 'Configuration')],
    ['custom.esbuild', namesIn(source('serverless-esbuild/dist/index.js'), /custom\?\.esbuild\?\.(\w+)/g)],
    ['custom.esbuild', fieldsOf('esbuild/lib/main.d.ts', 'CommonOptions')],
    ['custom.esbuild', fieldsOf('esbuild/lib/main.d.ts', 'BuildOptions')],
    ['custom.esbuild.packagerOptions', fieldsOf(types, 'PackagerOptions')],
    ['functions.*', fieldsOf(types, 'EsbuildFunctionDefinitionHandler')],
  ] as const) {
    assert.ok(names.length > 0, `no settings were found for ${path}`);
    assert.deepEqual(missingAt(path, names), []);
  }
  assert.deepEqual(missingAt('custom.esbuild', ['invented']), ['.custom.esbuild.invented']);
});

test('every key that version 4 adds has a verdict', () => {
  assert.deepEqual(
    Object.entries(VERSION_4).flatMap(([path, names]) => missingAt(path, names.split(' '))),
    [],
  );
});

async function compare(given: Case): Promise<void> {
  const { service, files, directory: home = '.', flags = {}, environment = {}, fails } = given;
  const text = stringify(service, { aliasDuplicateObjects: false });
  using top = scratch({ ...files, [join(home, 'serverless.yml')]: text });
  const directory = join(top.path, home);
  const planned = await plannedView(directory, flags, environment);
  const packaging = framework.package(directory, flags, environment);
  if (fails !== undefined) return await assert.rejects(packaging, { stdout: fails });
  await packaging;
  const expected = await packagedView(directory);
  const context = `${JSON.stringify({ flags, environment })}\n${text}`;
  assert.deepEqual(planned, expected, context);

  // The packaged output deploys too. Its archives hold the installed packages instead of their requirements.
  const output = join(directory, '.serverless');
  const repacked = await plannedView(output, {}, {}, 'cloudformation-template-update-stack.json');
  for (const { functions } of [repacked, expected])
    for (const each of Object.values<Json>(functions)) each.requirements = undefined;
  // Like any archive, they lose their .env files.
  for (const { files } of Object.values<Json>(expected.functions))
    for (const path of Object.keys(files)) if (/^\.env\b/.test(path)) delete files[path];
  assert.deepEqual(repacked, expected, `.serverless of ${context}`);
}

describe('the plan and the bundles equal the output of "serverless package"', {
  concurrency: 2,
}, async () => {
  for (const [name, each] of Object.entries(CASES)) test(name, () => compare(each));
  const seed = Number(process.env.TEST_SEED ?? 1);
  for (const [index, each] of (await fc.sample(fc.noBias(COMBINATIONS), { seed, numRuns: 16 })).entries())
    test(`combination ${index} of seed ${seed}`, () => compare(each));
});
