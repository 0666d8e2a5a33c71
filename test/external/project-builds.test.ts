/** Projects whose functions and layers the cluster builds. This installs packages from the machine's registries. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { TestCluster } from '../support/daemon-process.ts';
import { FunctionUser } from '../support/function-user.ts';
import { requestUrl } from '../support/lambda/url-request.ts';

const cluster = await TestCluster.of(1, ['--function-urls', '127.0.0.1:0']);
const user = new FunctionUser(cluster.first);
after(async () => {
  user[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});

const has = (program: string): boolean => spawnSync('sh', ['-c', `command -v ${program}`]).status === 0;
const needs = (program: string) => ({ skip: !has(program) && `${program} is not installed` });

const ADAPTER = `!Sub "arn:aws:lambda:\${AWS::Region}:753240598075:layer:LambdaAdapterLayerX86:26"`;
const fn = (properties: string, metadata = '') =>
  `Resources:\n  Fn: {Type: AWS::Serverless::Function, Metadata: {${metadata}}, Properties: {${properties}}}\n`;
const layer = (id: string, metadata = '') =>
  `  ${id}: {Type: AWS::Serverless::LayerVersion, Metadata: {${metadata}}, Properties: {ContentUri: ${id}}}\n`;

function write(name: string, files: Record<string, string>): string {
  user.write(Object.fromEntries(Object.entries(files).map(([path, text]) => [`${name}/${path}`, text])));
  return `${name}/${Object.keys(files)[0]}`;
}

/** Deploys the first file, and returns the result of calling the project's function. */
async function called(name: string, files: Record<string, string>) {
  return JSON.parse(await user.ok('invoke', await user.ok('deploy', write(name, files))));
}

async function served(name: string, files: Record<string, string>): Promise<string> {
  const { url } = await user.json('deploy', write(name, files));
  return String((await requestUrl(url)).bytes);
}

test("a Python layer's requirements are installed into /opt, and lose against the function's", async () => {
  const result = await called('pip', {
    'template.yaml':
      fn('CodeUri: src, Handler: app.handler, Runtime: python3, Layers: [!Ref Shared]') +
      layer('Shared', 'BuildMethod: python3.13'),
    'Shared/requirements.txt': 'six==1.15.0\nidna==3.6\njmespath==1.0.0',
    'Shared/helper.py': 'import boto3',
    'src/pyproject.toml': '[project]\nname = "app"\nversion = "1"\ndependencies = ["six==1.16.0"]',
    'src/app.py': `import helper, idna, jmespath, six
def handler(event, context): return [six.__version__, idna.__file__, helper.__file__, jmespath.__version__]`,
  });
  assert.deepEqual(result, ['1.16.0', '/opt/python/idna/__init__.py', '/opt/python/helper.py', '1.0.0']);
});

/** The major version of the `node` on the PATH, which may be too old for module hooks. */
const OTHER_NODE = /^v(\d+)/.exec(String(spawnSync('/usr/bin/node', ['--version']).stdout))?.[1] ?? '';

for (const version of new Set(['', OTHER_NODE]))
  test(`a Node layer keeps its own versions, and ES modules import from it (nodejs${version})`, async () => {
    const result = await called(`npm${version}`, {
      'template.yaml':
        fn(`CodeUri: src, Handler: app.handler, Runtime: nodejs${version}, Layers: [!Ref Shared]`) +
        layer('Shared', 'BuildMethod: nodejs22.x'),
      'Shared/package.json': '{"dependencies": {"is-number": "6.0.0", "ms": "2.1.3"}}',
      'Shared/helper.js': 'module.exports = require("is-number/package.json").version',
      'src/package.json': '{"type": "module", "dependencies": {"is-number": "7.0.0"}}',
      'src/app.js': `import ms from 'ms'; import helper from '/opt/nodejs/helper.js'; import { createRequire } from 'module';
export const handler = async () => [createRequire(import.meta.url)('is-number/package.json').version, helper, ms('1s')];`,
    });
    assert.deepEqual(result, ['7.0.0', '6.0.0', 1000]);
  });

const BOOTSTRAP = `#!/bin/sh
api=http://$AWS_LAMBDA_RUNTIME_API/2018-06-01/runtime/invocation
while id=$(curl -sD - -o /dev/null $api/next | tr -d '\\r' | sed -n 's/^Lambda-Runtime-Aws-Request-Id: //ip'); do
  curl -s $api/$id/response -d "[\\"$0\\", \\"$(cat $LAMBDA_TASK_ROOT/$_HANDLER)\\"]"
done`;

test(
  'Makefiles build a function and a layer, whose bootstrap starts the function',
  needs('make'),
  async () => {
    const result = await called('make', {
      'template.yaml':
        fn('CodeUri: src, Handler: made.txt, Runtime: provided.al2023, Layers: [!Ref Custom]') +
        layer('Custom', 'BuildMethod: makefile'),
      'Custom/Makefile': 'build-Custom:\n\tcp loop.sh $(ARTIFACTS_DIR)/bootstrap',
      'Custom/loop.sh': BOOTSTRAP,
      'src/Makefile': 'build-Fn:\n\techo made > $(ARTIFACTS_DIR)/made.txt',
    });
    assert.deepEqual(result, ['/opt/bootstrap', 'made']);
  },
);

test(
  'a function for go1.x is built from the package that its handler names, or runs as compiled',
  needs('go'),
  async () => {
    const result = await called('go', {
      'template.yaml': fn('CodeUri: src, Handler: hello, Runtime: go1.x'),
      'src/go.mod': 'module app\ngo 1.19\nrequire github.com/aws/aws-lambda-go v1.36.1\n',
      'src/go.sum': `github.com/aws/aws-lambda-go v1.36.1 h1:CJxGkL9uKszIASRDxzcOcLX6juzTLoTKtCIgUGcTjTU=
github.com/aws/aws-lambda-go v1.36.1/go.mod h1:jwFe2KmMsHmffA1X2R09hH6lFzJQxzI8qK17ewzbQMM=
`,
      'src/hello/main.go': `package main
import "github.com/aws/aws-lambda-go/lambda"
func main() { lambda.Start(func() (string, error) { return "go", nil }) }`,
    });
    assert.equal(result, 'go');
    const env = { ...process.env, CGO_ENABLED: '0' };
    execFileSync('go', ['build', '-o', 'bin/hello', './hello'], { cwd: join(user.directory, 'go/src'), env });
    const compiled =
      'service: go\nprovider: {name: aws, runtime: go1.x}\nfunctions: {fn: {handler: bin/hello}}';
    assert.equal(await called('go/src', { 'serverless.yml': compiled }), 'go');
  },
);

test('a Rust server behind the Web Adapter is built, once its binary is named', needs('cargo'), async () => {
  const properties = `CodeUri: app, Handler: bootstrap, Runtime: provided.al2023, Layers: [${ADAPTER}],
    Events: {Root: {Type: HttpApi}}`;
  const files = (more: string) => ({
    'template.yaml': fn(properties, `BuildMethod: rust-cargolambda${more}`),
    'app/Cargo.toml': '[package]\nname = "app"\nversion = "0.1.0"\nedition = "2021"\n',
    'app/src/bin/other.rs': 'fn main() {}',
    'app/src/bin/web.rs': `use std::io::{Read, Write};
fn main() { for mut each in std::net::TcpListener::bind("127.0.0.1:8080").unwrap().incoming().flatten() {
  let _ = each.read(&mut [0; 8192]);
  let _ = each.write_all(b"HTTP/1.1 200 OK\\r\\nconnection: close\\r\\ncontent-length: 4\\r\\n\\r\\nrust"); } }`,
  });
  assert.match(await user.fails(1, 'deploy', write('rust', files(''))), /BuildProperties\.Binary/);
  assert.equal(await served('rust', files(', BuildProperties: {Binary: web}')), 'rust');
});

test("a Web Adapter's script starts a Python server, which gets events and finds its layer", async () => {
  const page = await served('adapter', {
    'template.yaml':
      fn(`CodeUri: src, Handler: run.sh, Runtime: python3, Layers: [${ADAPTER}, !Ref Shared], Events: {Root: {Type: HttpApi}},
    Environment: {Variables: {AWS_LAMBDA_EXEC_WRAPPER: /opt/bootstrap, PORT: 8000}}`) + layer('Shared'),
    'Shared/python/shared.py': 'TEXT = "shared"',
    'Shared/python/six.py': '__version__ = "layer"',
    'src/requirements.txt': 'gunicorn\nsix==1.16.0',
    'src/run.sh':
      '#!/bin/bash\ncd $LAMBDA_TASK_ROOT\nPYTHONPATH=$PYTHONPATH:/opt/python exec python -m gunicorn -b :8000 app:app',
    'src/app.py': `import shared, six
def app(request, respond):
    respond("200 OK", [])
    return [f"{shared.TEXT} {six.__version__} {request['PATH_INFO']}".encode()]`,
  });
  assert.equal(page, 'shared 1.16.0 /');
  assert.equal(await user.ok('invoke', 'adapter-fn'), '"shared 1.16.0 /events"');
});

const pom = (name: string, more = '') =>
  `<project><modelVersion>4.0.0</modelVersion><groupId>a</groupId><artifactId>${name}</artifactId><version>1</version>
<properties><maven.compiler.source>11</maven.compiler.source><maven.compiler.target>11</maven.compiler.target></properties>${more}</project>`;
const dependency = (name: string, scope: string) =>
  `<dependency><groupId>a</groupId><artifactId>${name}</artifactId><version>1</version><scope>${scope}</scope></dependency>`;
const javaClass = (name: string, result: string) =>
  `package a; public class ${name} { public String get() { return ${result}; } }`;

test(
  "a Maven module is built with its sibling and its layer, and hides the layer's classes",
  needs('mvn'),
  async () => {
    const result = await called('maven', {
      'template.yaml':
        fn('CodeUri: all/app, Handler: "a.App::get", Runtime: java, Layers: [!Ref Shared]') +
        layer('Shared', 'BuildMethod: java17'),
      'Shared/pom.xml': pom('shared'),
      'Shared/src/main/java/a/Shared.java': javaClass('Shared', '"layer"'),
      'Shared/src/main/java/a/Core.java': javaClass('Core', '"hidden"'),
      'all/pom.xml': pom(
        'all',
        '<packaging>pom</packaging><modules><module>core</module><module>app</module></modules>',
      ),
      'all/core/pom.xml': pom('core'),
      'all/core/src/main/java/a/Core.java': javaClass('Core', '"core "'),
      'all/app/pom.xml': pom(
        'app',
        `<dependencies>${dependency('core', 'compile')}${dependency('shared', 'provided')}</dependencies>`,
      ),
      'all/app/src/main/java/a/App.java': javaClass('App', 'new Core().get() + new Shared().get()'),
    });
    assert.equal(result, 'core layer');
  },
);

const service = (name: string, artifact: string) =>
  `service: ${name}\nprovider: {name: aws, runtime: java}\npackage: {artifact: ${artifact}}\nfunctions: {fn: {handler: "a.App::get"}}`;

test('the jar that serverless.yml names is built with Maven', needs('mvn'), async () => {
  const sources = { 'pom.xml': pom('app'), 'src/main/java/a/App.java': javaClass('App', '"jar"') };
  assert.equal(
    await called('jar', { 'serverless.yml': service('jar', 'target/app-1.jar'), ...sources }),
    'jar',
  );
});

const GRADLE = {
  'build.gradle': `plugins { id 'java' }
tasks.register('buildZip', Zip) { archiveFileName = 'app.zip'; from compileJava }
build.dependsOn 'buildZip'`,
  'src/main/java/a/App.java': javaClass('App', '"gradle"'),
};

test(
  "Gradle builds a template's sources, and the zip that serverless.yml names",
  needs('gradle'),
  async () => {
    const template = fn('CodeUri: ., Handler: "a.App::get", Runtime: java');
    assert.equal(await called('gradle', { 'template.yaml': template, ...GRADLE }), 'gradle');
    const files = {
      'serverless.yml': service('zip', 'build/distributions/app.zip'),
      ...GRADLE,
      gradlew: 'exit 1',
    };
    assert.equal(await called('zip', files), 'gradle');
  },
);

test('a deploy names the toolchain that no node has', {
  skip: has('gradle') && 'gradle is installed',
}, async () => {
  const file = write('lacking', {
    'template.yaml': fn('CodeUri: ., Handler: "a.App::get", Runtime: java'),
    ...GRADLE,
  });
  assert.match(await user.fails(1, 'deploy', file), /needs gradle, which is not on the PATH/);
});
