import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { buildSettingOf, bundleCode } from '../../../../cli/projects/packaging/bundles.ts';
import { layerBuildOf } from '../../../../cli/projects/packaging/layer-builds.ts';
import { gradleRecipe, mavenRecipe } from '../../../../cli/projects/packaging/recipes.ts';
import { unpack } from '../../../../cli/projects/packaging/staging.ts';
import type { ProjectPlan } from '../../../../cli/projects/reading/plan.ts';
import { projectTree, treeOf } from '../../../../cli/projects/reading/project-tree.ts';
import { directoryWith } from '../../../support/builders/directories.ts';
import { planOf, read, refusal, serverless, warningsOf } from './read.ts';

type Files = Record<string, string>;

const template = (runtime: string, metadata = '', uri = 'src') => `Resources:
  Fn:
    Type: AWS::Serverless::Function
    Metadata: {${metadata}}
    Properties: {Runtime: ${runtime}, Handler: hello, CodeUri: ${uri}}`;

function recipeIn({ functions: [first] }: ProjectPlan) {
  return first?.code.type === 'path' ? first.code.recipe : undefined;
}

/** Describes the build as its title and the directory that is uploaded. */
function built(text: string, files: Files): string | undefined {
  const recipe = recipeIn(planOf(text, { files }));
  return recipe && `${recipe.title} in ${recipe.root}`;
}

const MAKEFILE = { 'src/Makefile': 'build-Fn:' };

test("a Makefile is run for its BuildMethod, or for a custom runtime if it has the function's target", () => {
  const other = { 'src/Makefile': 'all:' };
  assert.equal(built(template('python3.13', 'BuildMethod: makefile'), other), 'make build-Fn in src');
  assert.equal(built(template('python3.13'), MAKEFILE), undefined);
  const above = template('python3.13', 'BuildMethod: makefile, ProjectRootDirectory: all');
  assert.equal(built(above, { 'all/Makefile': '' }), 'make build-Fn in all');
  for (const text of ['build-Fn:', 'build-%:', 'include rules.mk'])
    assert.equal(built(template('provided.al2'), { 'src/Makefile': text }), 'make build-Fn in src');
  for (const text of ['all:', 'include rules.mk'])
    assert.equal(built(template('provided.al2'), { 'src/Makefile': text, 'src/bootstrap': '' }), undefined);
});

test('code that is built already, or that the command line builds, has no recipe', () => {
  for (const more of ['SamResourceId: Fn', 'SkipBuild: true']) {
    const text = template('provided', `BuildMethod: makefile, ContextPath: src, ${more}`);
    assert.equal(built(text, MAKEFILE), undefined);
    assert.deepEqual(read(text).findings, []);
  }
  assert.equal(
    built(template('provided', 'BuildMethod: makefile', 'a.zip'), { 'a.zip/Makefile': '' }),
    undefined,
  );
  const plan = planOf(template('provided'), {
    files: MAKEFILE,
    amend: (each) => ({ ...each, config: { ...each.config, build: 'make' } }),
  });
  assert.equal(recipeIn(plan), undefined);
});

test('a compiled bootstrap runs as it is, and its build is listed', () => {
  const sources = { ...MAKEFILE, 'src/go.mod': '', 'src/Cargo.toml': '' };
  const compiled = { ...sources, 'src/bootstrap': '\x7fELF' };
  for (const metadata of [
    '',
    'BuildMethod: makefile',
    'BuildMethod: go1.x',
    'BuildMethod: rust-cargolambda',
  ]) {
    const text = template('provided.al2', metadata);
    assert.equal(built(text, compiled), undefined);
    assert.match(read(text, { files: compiled }).findings[0]?.effect ?? '', /src\/bootstrap .*; delete it/);
    assert.ok(built(text, { ...sources, 'src/bootstrap': '#!/bin/sh' }));
  }
  assert.ok(built(template('python3.13', 'BuildMethod: makefile'), compiled));
});

test('a program is recognized by its first bytes', (t) => {
  const tree = projectTree(directoryWith(t, { 'a/program': '\x7fELF\x02', script: '#!/bin/sh', empty: '' }));
  assert.deepEqual(['a/program', 'a', 'script', 'empty', 'none'].filter(tree.isElf), ['a/program']);
});

test('a BuildMethod that cannot run is listed, and each of the BuildProperties has a verdict', () => {
  const listed = (metadata: string) => read(template('provided', metadata)).findings.map(({ path }) => path);
  for (const method of ['makefile', 'go1.x', 'rust-cargolambda', 'dotnet7'])
    assert.deepEqual(listed(`BuildMethod: ${method}`), ['Fn.Metadata.BuildMethod']);
  assert.deepEqual(listed('BuildMethod: python3.13, BuildProperties: {UseNpmCi: true}'), []);
  assert.match(listed('BuildProperties: {Other: 1}').join(), /BuildProperties.Other$/);
  assert.match(warningsOf(template('provided', 'BuildProperties: {ParentPackageMode: auto}')), /sam build/);
});

test('a Go build gets its module and what that replaces, and go1.x becomes a custom runtime', () => {
  const go = (runtime: string, metadata = '') => template(runtime, metadata, 'app/cmd/web');
  const module = { 'app/go.mod': '' };
  assert.equal(built(go('provided.al2', 'BuildMethod: go1.x'), module), 'go build in app');
  assert.equal(built(go('go1.x'), { 'app/go.mod': 'replace a => ../shared' }), 'go build in .');
  assert.equal(built(go('go1.x'), { ...module, 'go.work': '' }), 'go build in .');
  const plan = planOf(go('go1.x', 'BuildProperties: {TrimGoPath: true}'), { files: module });
  assert.equal(plan.functions[0]?.config.runtime, 'provided.al2023');
  assert.match(recipeIn(plan)?.script ?? '', /^cd \.\/cmd\/web\n.* -trimpath /);
});

test('a program that is compiled for go1.x becomes the bootstrap', () => {
  const built = template('go1.x', 'SamResourceId: Fn');
  const plan = planOf(built, { files: { 'src/hello': '', 'go.mod': '' } });
  assert.deepEqual(
    [recipeIn(plan)?.title, plan.functions[0]?.config.runtime],
    ['hello as bootstrap', 'provided.al2023'],
  );
  assert.throws(() => planOf(built), refusal(/no runtime go1.x/));
});

test('a Cargo build gets its workspace and local packages, without the local target directory', () => {
  const text = template(
    'provided',
    'BuildMethod: rust-cargolambda, BuildProperties: {Binary: web}',
    'all/app',
  );
  const title = 'cargo build --release --bin web';
  assert.equal(built(text, { 'all/app/Cargo.toml': '' }), `${title} in all/app`);
  assert.equal(built(text, { 'all/app/Cargo.toml': 'a = { path = "../../a" }' }), `${title} in .`);
  const recipe = recipeIn(
    planOf(text, { files: { 'all/app/Cargo.toml': '', 'all/Cargo.toml': '[workspace]' } }),
  );
  assert.deepEqual([recipe?.root, recipe?.patterns], ['all', ['!all/target/**']]);
});

test('Gradle projects and Maven modules have a recipe; the dependency build compiles a lone POM', () => {
  const java = template('java21');
  assert.equal(built(java, { 'src/pom.xml': '' }), undefined);
  assert.equal(built(java, { 'src/pom.xml': '', 'pom.xml': '<module>other</module>' }), undefined);
  assert.equal(built(java, { 'src/pom.xml': '', 'pom.xml': '<module>src</module>' }), 'mvn install in .');
  assert.equal(built(java, { 'src/pom.xml': '', 'src/build.gradle.kts': '' }), 'gradle build in src');
  const toolsOf = (files: Files) =>
    recipeIn(planOf(java, { files: { 'src/build.gradle': '', ...files } }))?.tools;
  assert.deepEqual([toolsOf({}), toolsOf({ gradlew: '' })], [['gradle'], []]);
});

test('a Java artifact is built only if it does not exist, by the tool in whose directory it is', () => {
  const service = (artifact: string) =>
    serverless([], ['runtime: java21'], `package: {artifact: ${artifact}}`);
  assert.equal(built(service('target/a.jar'), { 'pom.xml': '' }), 'mvn install in .');
  assert.equal(built(service('target/a.jar'), { 'pom.xml': '', 'target/a.jar': '' }), undefined);
  assert.equal(
    built(service('api/build/distributions/a.zip'), { 'api/build.gradle': '' }),
    'gradle build in api',
  );
  assert.equal(built(service('build/a.zip'), { 'pom.xml': '' }), undefined);
  assert.equal(built(template('java21', '', 'target/a.jar'), { 'pom.xml': '' }), 'mvn install in .');
});

test('a Makefile runs in the directories that Metadata names, and only its artifacts stay', async (t) => {
  const files = {
    'tools/Makefile': 'build-Fn:\n\tcat here ../top > "$(ARTIFACTS_DIR)/.made"',
    'my code/top': 'top',
    'my code/src/here': 'here ',
    'my code/src/fsched.json': '{}',
  };
  const metadata = 'ProjectRootDirectory: my code, ContextPath: tools, WorkingDirectory: my code/src';
  const code = planOf(template('provided', metadata, 'my code/src'), { files }).functions[0]?.code;
  assert.ok(code?.type === 'path');
  const project = { root: directoryWith(t, files), file: 'template.yaml' };
  const scratch = directoryWith(t);
  const tree = join(scratch, 'tree');
  await unpack(await bundleCode(code, project, scratch), tree);
  const command = buildSettingOf(code, project, {}) ?? '';
  assert.match(command, /^command -v make && /);
  execFileSync('sh', ['-c', command], { cwd: tree });
  assert.deepEqual(readdirSync(tree).sort(), ['.made', 'fsched.json']);
  assert.equal(readFileSync(join(tree, '.made'), 'utf8'), 'here top');
});

test('a Java build collects classes for a function, jars for a layer, or the named artifact', () => {
  const tree = treeOf({
    has: (path) => path === 'pom.xml',
    isElf: () => false,
    read: (path) => (path === 'pom.xml' ? Buffer.from('<module>a</module>') : null),
  });
  const signs = [/target\/classes|sourceSets/, /java\/lib/, /cp "\$artifact"/, /jar" xf/];
  const products = ['function', 'layer', { artifact: 'a/out/x.jar' }, { artifact: 'a/out/x.zip' }] as const;
  for (const recipe of [mavenRecipe, gradleRecipe])
    assert.deepEqual(
      products.map((product) =>
        signs.flatMap((sign, index) => (sign.test(recipe('a', product, tree).script) ? index : [])),
      ),
      [[0], [1], [2], [3]],
    );
  assert.match(mavenRecipe('a', 'function', tree).script, / install -pl a -am$/m);
  assert.match(mavenRecipe('b', 'function', tree).script, / install$/m);
  const gradle = (...files: string[]) =>
    gradleRecipe('a/b', 'function', { ...tree, has: (path) => files.includes(path) });
  assert.deepEqual(
    [gradle().root, gradle('a/settings.gradle').root, gradle('gradlew').root],
    ['a/b', 'a', '.'],
  );
  assert.deepEqual(
    [gradle(), gradle('gradlew')].map(({ script }) => script.includes('../../gradlew')),
    [false, true],
  );
});

test("a layer's BuildMethod selects its recipe only if the layer has that tool's manifest", () => {
  const titleOf = (method: string, file: string, path = 'l') => {
    const tree = {
      has: (each: string) => each === `l/${file}`,
      isElf: () => false,
      text: (each: string) => (each === `l/${file}` ? 'a' : null),
    };
    return layerBuildOf({ path, origin: 'L', build: { logicalId: 'L', method } }, tree).recipe?.title;
  };
  for (const [method, file, title] of [
    ['java21', 'pom.xml', 'mvn install'],
    ['python3.13', 'requirements.txt', 'pip install'],
    ['nodejs22.x', 'nodejs/package.json', 'npm install'],
    ['provided.al2', 'Makefile', 'make build-L'],
  ] as const)
    assert.deepEqual([titleOf(method, file), titleOf(method, 'other')], [title, undefined]);
  assert.equal(titleOf('dotnet8', 'other', 'l.zip'), undefined);
});

test('only go1.x takes the file that its handler names for the program', () => {
  assert.equal(built(template('provided.al2'), { 'src/hello': '' }), undefined);
});

test('a compiled bootstrap without a build runs as it is', () => {
  assert.equal(built(template('provided.al2'), { 'src/bootstrap': '\x7fELF' }), undefined);
});

test('a Maven function gets a build if one of its layers is built for Java', () => {
  const files = { 'src/pom.xml': '', 'layer/pom.xml': '' };
  const layered = (method: string) => `${template('java21', '', 'src, Layers: [!Ref L]')}
  L: {Type: AWS::Serverless::LayerVersion, Properties: {ContentUri: layer}, Metadata: {BuildMethod: ${method}}}`;
  assert.match(built(layered('java21'), files) ?? '', / in src$/);
  assert.equal(built(layered('makefile'), files), undefined);
});

test("code outside the project does not belong to the project's Go module", () => {
  assert.equal(built(template('provided.al2', 'BuildMethod: go1.x', '../src'), { 'go.mod': '' }), undefined);
});

test('a layer stays as it is without a BuildMethod, with an unknown one, or as an archive', () => {
  const tree = { has: () => true, isElf: () => false, text: () => 'a' };
  for (const [path, build, more] of [
    ['l', undefined, {}],
    ['l', { logicalId: 'L' }, {}],
    ['l', { logicalId: 'L', method: 'dotnet8' }, { skipped: 'dotnet8' }],
    ['l.JAR', { logicalId: 'L', method: 'java21' }, {}],
  ] as const)
    assert.deepEqual(layerBuildOf({ path, origin: 'L', build }, tree), { path, subdirectory: '', ...more });
});

test('a recipe has only the options and steps that its function needs, and keeps a custom runtime', () => {
  for (const [text, file, unwanted] of [
    [template('provided.al2', 'BuildMethod: go1.x'), 'src/go.mod', /trimpath|al2023/],
    [template('provided.al2', 'BuildMethod: rust-cargolambda'), 'src/Cargo.toml', /--bin/],
    [template('go1.x').replace('hello', 'bootstrap'), 'src/bootstrap', /ln -s/],
  ] as const) {
    const plan = planOf(text, { files: { [file]: '' } });
    assert.ok(recipeIn(plan));
    assert.doesNotMatch(JSON.stringify(plan), unwanted);
  }
});

test('nothing is built without a build file that produces the code', () => {
  const Makefile = 'build:\n\tgo build -o other ./a\n\tgo build -o hello ./b\n';
  assert.equal(built(template('provided.al2'), { 'src/Makefile': 'all:' }), undefined);
  assert.equal(built(template('java21', '', 'target/a.jar'), {}), undefined);
  assert.throws(
    () => built(template('go1.x', 'SkipBuild: true'), { Makefile, 'go.mod': '' }),
    /no runtime go1/,
  );
  assert.equal(
    built(template('go1.x', 'SkipBuild: true', '.'), { Makefile, 'go.mod': '' }),
    'make build in .',
  );
});

test('a Maven project that stands alone gets a recipe if it is a server', () => {
  for (const change of [
    { serve: 'java App' },
    { environment: { AWS_LAMBDA_EXEC_WRAPPER: '/opt/bootstrap', AWS_LWA_PORT: '80' } },
  ]) {
    const plan = planOf(template('java21'), {
      files: { 'src/pom.xml': '' },
      amend: (each) => ({ ...each, config: { ...each.config, ...change } }),
    });
    assert.equal(recipeIn(plan)?.title, 'mvn install');
  }
});

test('a build cannot reach outside its directory by an absolute path', () => {
  const text = template('provided.al2', 'BuildMethod: makefile, ContextPath: /other');
  assert.throws(() => built(text, { '/other/Makefile': '' }), refusal(/name them by relative paths/));
});
