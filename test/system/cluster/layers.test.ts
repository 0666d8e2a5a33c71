/** Lambda layers on real daemons, with and without a sandbox. Nothing here needs a registry. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { NO_SANDBOX } from '../../unit/node/worker/isolation/machine.ts';

const TEMPLATE = `Globals: {Function: {Layers: [!Ref First, !Ref Second]}}
Resources:
  First: {Type: AWS::Serverless::LayerVersion, Properties: {ContentUri: first}}
  Second: {Type: AWS::Serverless::LayerVersion, Properties: {ContentUri: second.tar}}
  Py: {Type: AWS::Serverless::Function, Properties: {CodeUri: py.tar, Handler: app.handler, Runtime: python3}}
  Wrapped: {Type: AWS::Serverless::Function, Properties: {CodeUri: py, Handler: wrapper.wrap, Runtime: python3}}
  Js: {Type: AWS::Serverless::Function, Properties: {CodeUri: js, Handler: app.handler, Runtime: nodejs}}
`;

const FILES = {
  'app/template.yaml': TEMPLATE,
  'app/first/python/own.py': 'FROM = "layer"',
  'app/first/python/shared.py': 'FROM = "first"',
  'app/first/python/wrapper.py': 'import own\ndef wrap(event, context): return own.FROM',
  'app/first/bin/greet': '#!/bin/sh\necho hello',
  'app/first/data.txt': 'data',
  'app/first/nodejs/node_modules/dependency/index.js': 'module.exports = "layer"',
  'app/first/nodejs/node_modules/common/index.js': 'module.exports = "common"',
  'app/first/nodejs/node_modules/modern/package.json': '{"exports": {"import": "./main.mjs"}}',
  'app/first/nodejs/node_modules/modern/main.mjs': 'export default "modern"',
  'app/second/python/shared.py': 'FROM = "second"',
  'app/py/own.py': 'FROM = "function"',
  'app/py/app.py': `import own, shared, subprocess
def handler(event, context):
    return [own.FROM, shared.FROM, subprocess.getoutput("greet"), shared.__file__.startswith("/opt/python/")]`,
  'app/js/package.json': '{"type": "module", "dependencies": {"dependency": "file:dependency"}}',
  'app/js/dependency/package.json': '{"name": "dependency", "version": "1.0.0"}',
  'app/js/dependency/index.js': 'module.exports = "installed"',
  'app/js/app.js': `import dependency from 'dependency'; import common from 'common'; import modern from 'modern';
export const handler = async () => [dependency, common, modern];`,
};

async function deploy(user: FunctionUser): Promise<string> {
  user.write(FILES);
  for (const name of ['second', 'py'])
    execFileSync('tar', ['cf', `../${name}.tar`, '.'], { cwd: join(user.directory, 'app', name) });
  const { exitCode, stderr } = await user.run('deploy', 'app/template.yaml');
  assert.equal(exitCode, 0, stderr);
  assert.equal(await user.ok('invoke', 'app-js'), '["installed","common","modern"]');
  assert.equal(await user.ok('invoke', 'app-wrapped'), '"function"');
  return stderr;
}

test('layers are at /opt, and searched after the function and its dependencies', {
  skip: NO_SANDBOX,
}, async () => {
  await using cluster = await TestCluster.of(1);
  using user = new FunctionUser(cluster.first);
  assert.doesNotMatch(await deploy(user), /\/opt/);
  for (const flags of [[], ['--durable']])
    assert.equal(await user.ok('invoke', 'app-py', ...flags), '["function","second","hello",true]');
  const script = 'cat /opt/data.txt; touch /opt/new 2> /dev/null || echo " read-only $LD_LIBRARY_PATH"';
  assert.match(await user.ok('exec', 'app-py', '--', 'sh', '-c', script), /^data read-only .*:\/opt\/lib$/);
});

test('without a sandbox the layers are searched too, and the deploy warns of /opt', async () => {
  const asRoot = process.getuid?.() === 0 ? ['--run-as', 'root'] : [];
  await using cluster = await TestCluster.of(1, ['--sandbox', 'off', ...asRoot]);
  using user = new FunctionUser(cluster.first);
  // A node that runs programs as root installs no dependencies.
  user.write({
    'app/js/node_modules/dependency/package.json': '{}',
    'app/js/node_modules/dependency/index.js': 'module.exports = "installed"',
  });
  assert.match(await deploy(user), /paths under \/opt do not exist/);
  assert.equal(await user.ok('invoke', 'app-py'), '["function","second","hello",false]');
});
