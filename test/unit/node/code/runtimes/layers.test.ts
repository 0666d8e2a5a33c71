import assert from 'node:assert/strict';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { layerPackages } from '../../../../../node/code/manifests/aws-sdk.ts';
import { packageDirectories, withLayerPaths } from '../../../../../node/code/runtimes/layers.ts';
import { detectBootstrap } from '../../../../../node/code/runtimes/provided/detect.ts';
import { type LayerServices, lambdaLayersStep } from '../../../../../node/worker/workspace/lambda-layers.ts';
import type { LaunchPlan } from '../../../../../node/worker/workspace/step.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';
import { aLaunch } from '../../../../support/builders/workloads.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { bundleOf, detect } from '../environments/detection.ts';

test("a layer's packages for the interpreter's version come first, and those for other versions last", () => {
  const names: Record<string, string[]> = {
    'python/lib': ['python3.9', 'python3.11', 'python3.12', 'other'],
    nodejs: ['node_modules', 'node20', 'node22'],
  };
  const list = (directory: string) => names[directory] ?? [];
  assert.deepEqual(packageDirectories({ runtime: 'python', version: '3.11.7' }, list), [
    'python/lib/python3.11/site-packages',
    'python',
    'python/lib/python3.12/site-packages',
    'python/lib/python3.9/site-packages',
  ]);
  assert.deepEqual(packageDirectories({ runtime: 'node', version: '22.1.0' }, list), [
    'nodejs/node22/node_modules',
    'nodejs/node_modules',
    'nodejs/node20/node_modules',
  ]);
  assert.deepEqual(packageDirectories({ runtime: 'java', version: '17' }, list), []);
});

test("a layer's programs and libraries come after the function's", () => {
  const variables = { LD_LIBRARY_PATH: '/var/task', TZ: ':UTC' };
  assert.deepEqual(withLayerPaths(variables, undefined), variables);
  assert.deepEqual(withLayerPaths(variables, { directory: '/opt', packages: [] }), {
    LD_LIBRARY_PATH: '/var/task:/opt/lib',
    PATH: '/opt/bin',
    TZ: ':UTC',
  });
});

const SERVICES: LayerServices = {
  isolator: { nodePaths: () => [] },
  functions: () => ({ runtimes: () => [] }),
  logger: silentLogger,
};
const deploymentOf = (runtime: 'node' | 'python' | null) => ({
  handler: runtime && { runtime, file: 'app', name: 'handler' },
  dependencies: null,
});

test('only a real directory is mounted, because the mount of a link would follow it on the node', async (t) => {
  async function mountsOf(code: string) {
    const request = aLaunch({ deployment: deploymentOf(null) });
    const plan = { access: { bundles: { code } } } as LaunchPlan;
    await lambdaLayersStep(request, SERVICES)?.prepare(plan);
    return plan.access.opt?.map(({ path }) => path);
  }
  assert.deepEqual(await mountsOf(directoryWith(t, { '.fsched-layers/a': '' })), ['/opt']);
  const linked = directoryWith(t, { 'other/a': '' });
  symlinkSync('other', join(linked, '.fsched-layers'));
  assert.equal(await mountsOf(linked), undefined);
});

test("a runtime gets the layers' directories that have packages, and Node also finds them above its code", async (t) => {
  const code = directoryWith(t, {
    '.fsched-layers/nodejs/node_modules/a': '',
    '.fsched-layers/python/lib/python3.9/x': '',
  });
  async function prepared(runtime: 'node' | 'python', executable = '/usr/bin/x') {
    const request = aLaunch({ deployment: deploymentOf(runtime) });
    const warn = t.mock.fn();
    const services: LayerServices = {
      isolator: { nodePaths: (needed) => needed.slice(1) },
      logger: { ...silentLogger, warn },
      functions: () => ({ runtimes: () => [{ runtime, version: '24.0.0', platform: 'test', executable }] }),
    };
    const plan = { access: { bundles: { code } }, codeDirectory: '/task' } as LaunchPlan;
    await lambdaLayersStep(request, services)?.prepare(plan);
    return [plan.layers?.packages, plan.access.opt?.map(({ path }) => path), warn.mock.callCount()];
  }
  assert.deepEqual(await prepared('node'), [['/opt/nodejs/node_modules'], ['/opt', '/var/node_modules'], 0]);
  assert.deepEqual(await prepared('python'), [['/opt/python'], ['/opt'], 0]);
  assert.deepEqual(await prepared('python', '/opt/python'), [['/task/.fsched-layers/python'], [], 1]);
});

test('layers are not mounted for a build, without a sandbox, or if the code has none', async (t) => {
  const layered = directoryWith(t, { '.fsched-layers/a': '' });
  const services = { ...SERVICES, isolator: { nodePaths: () => null } };
  async function prepared(code: string | undefined, changes = {}) {
    const plan = { access: { bundles: { code } }, codeDirectory: '/task' } as LaunchPlan;
    const order = aLaunch({ deployment: deploymentOf(null), ...changes });
    const outcome = await lambdaLayersStep(order, services)?.prepare(plan);
    return [outcome?.ok, plan.layers?.directory, plan.access.opt].filter((each) => each !== undefined);
  }
  assert.deepEqual(await prepared(layered), [true, '/task/.fsched-layers', []]);
  assert.deepEqual(await prepared(layered, { deployment: deploymentOf('node') }), [false]);
  for (const code of [undefined, directoryWith(t)]) assert.deepEqual(await prepared(code), [true]);
  for (const changes of [{ build: {} }, { deployment: undefined }])
    assert.deepEqual(await prepared(layered, changes), []);
});

test("a layer's bootstrap starts only if the code has none", async () => {
  const layered = {
    '.fsched-layers/bootstrap': '#!/bin/sh\n',
    'app.py': 'def handler(event, context): pass',
  };
  const fileOf = async (files: Record<string, string>) => {
    const found = await detectBootstrap(bundleOf(files), 'app.handler');
    return found.ok && found.value?.handler.file;
  };
  assert.equal(await fileOf(layered), '.fsched-layers/bootstrap');
  assert.equal(await fileOf({ ...layered, bootstrap: '\x7fELF' }), 'bootstrap');
});

test('a lazy import of the AWS SDK counts', async () => {
  for (const line of ['lazy import boto3', 'lazy from boto3 import client'])
    assert.equal((await detect({ 'src/app.py': line }))?.isOnlySdk, true, line);
});

test("the AWS SDK is provided for a layer's code, and never hides the one in a layer", async () => {
  const python = { 'src/app.py': '', '.fsched-layers/python/shared.py': 'import boto3' };
  assert.equal((await detect(python))?.isOnlySdk, true);
  const vendored = { ...python, '.fsched-layers/python/lib/python3.13/site-packages/boto3/__init__.py': '' };
  assert.equal(await detect(vendored), null);
  assert.deepEqual(layerPackages(bundleOf(vendored), 'python'), ['shared.py', 'boto3']);
  const node = {
    'package.json': '{}',
    'src/app.js': '',
    '.fsched-layers/nodejs/a.js': 'require("@aws-sdk/x")',
  };
  assert.equal((await detect(node))?.isOnlySdk, true);
  assert.equal(await detect({ ...node, '.fsched-layers/nodejs/node_modules/@aws-sdk/x/index.js': '' }), null);
});
