import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemOf } from '../../../../node/base/lib/system-platform.ts';
import type { BuildNetwork } from '../../../../node/code/environments/proxy/build-network.ts';
import type { FunctionServices } from '../../../../node/worker/workspace/step.ts';
import { LOCK_FILE } from '../../../../protocols/schema/function.ts';
import { fail, succeed } from '../../../../protocols/schema/outcome.ts';
import { functionBench, sandboxed } from './function-bench.ts';
import { NEEDS_ROOT, NO_SANDBOX, rangeOf } from './isolation/machine.ts';

const isolation = NO_SANDBOX ? {} : sandboxed();
const handler = { runtime: 'node', file: 'app.mjs', name: 'handler' } as const;

for (const [mode, isolation, skip] of [
  ['in a sandbox', sandboxed(), NO_SANDBOX],
  ["as the daemon's user", {}, false],
  ['as another user', { runAs: rangeOf(8) }, NEEDS_ROOT],
] as const) {
  test(`a deployed program reads and writes relative paths, and cannot change later runs, ${mode}`, {
    skip,
  }, async () => {
    await using node = await functionBench({ isolation });
    const code = await node.deploy({
      run: '#!/bin/sh\ncat lib/* data/* > out/new; echo X > lib/a; echo X > lib/b; echo "$1" > "$TMPDIR/lib"; cat "$TMPDIR/lib"',
      'lib/a': 'A',
      'data/b': 'B',
      'data/c': 'shadowed',
      'out/old': 'shadowed',
    });
    const inputs = [{ name: 'data/c', ...(await node.store('C')) }];
    for (const word of ['first', 'second']) {
      const { error, stdout, result } = await node.run({
        ...code,
        command: './run',
        args: [word],
        inputs,
        outputs: ['out'],
      });
      assert.deepEqual([error, stdout], [null, `${word}\n`]);
      assert.deepEqual(await Promise.all((result?.files ?? []).map(node.read)), ['ABC']);
    }
    const moved = await node.deploy({ run: ': > out; cd ..; mv work other; ln -s other work' });
    assert.match((await node.run({ ...moved, outputs: ['out'] })).error ?? '', /symbolic link/);
  });

  test(`a handler sees the directory layout of its source, ${mode}`, { skip }, async () => {
    await using node = await functionBench({ isolation });
    const code = await node.deploy({
      'app.mjs': `import fs from 'node:fs'; import n from '#dep'; import * as model from './models/deep/a.mjs';
        const walk = (path) => fs.lstatSync(path).isDirectory() ? fs.readdirSync(path).flatMap((name) => walk(path + '/' + name)) : [path];
        export const handler = async () => [
          walk('.').sort(), n, fs.existsSync(import.meta.dirname + '/node_modules/dep/index.js'),
          model === await import(process.cwd() + '/models/deep/a.mjs'), fs.writeFileSync('new', '') ?? 'written',
          process.env.LD_LIBRARY_PATH.endsWith(process.env.LAMBDA_TASK_ROOT + '/lib'), process.env.TZ,
        ];`,
      'models/deep/a.mjs': 'export {}',
      'package.json': '{"imports": {"#dep": "dep"}}',
    });
    const blob = await node.pack({ 'node_modules/dep/index.js': 'module.exports = 42;' });
    const environments = [{ platform: node.platforms.node ?? '', ...blob }];
    const dependencies = { runtime: 'node', manifest: blob.sha256, lock: blob, environments } as const;
    const { error, result } = await node.run({ ...code, deployment: { handler, dependencies } });
    const files = ['./app.mjs', './models/deep/a.mjs', './node_modules', './package.json'];
    const json = JSON.stringify([files, 42, true, true, 'written', true, ':UTC']);
    assert.deepEqual([error, result?.value], [null, { json }]);
  });
}

test('a sandbox has the code at /var/task and its own /tmp, and does not expose the bundle cache', {
  skip: NO_SANDBOX,
}, async () => {
  await using node = await functionBench({ isolation });
  const code = await node.deploy({
    run: `echo "$0" > /tmp/run; cat /tmp/run; ls ${node.bench.directory}; touch /var/task/new`,
  });
  const { stdout, stderr } = await node.run(code);
  assert.equal(stdout, '/var/task/run\nwork\n');
  assert.match(stderr, /Read-only/);
});

test("a handler's run reports its return value or exception, and fails if the handler sends no response", async () => {
  await using node = await functionBench({ isolation });
  const code = await node.deploy({
    'app.mjs': 'export const handler = async (event, context) => eval(event);',
  });
  const call = (source: string) =>
    node.run({
      ...code,
      deployment: { handler, dependencies: null },
      function: { name: 'f', version: 3 },
      parameters: JSON.stringify(source),
    });
  const small = await call('console.log("log"); [context.functionName, context.functionVersion]');
  assert.deepEqual([small.error, small.stdout, small.result?.value], [null, 'log\n', { json: '["f","3"]' }]);
  const large = (await call('"é".repeat(10000)')).result?.value;
  assert.ok(large !== undefined && 'sha256' in large);
  assert.equal(JSON.parse(await node.read(large)), 'é'.repeat(10_000));
  const thrown = await call('throw new RangeError("too far")');
  assert.deepEqual([thrown.state, thrown.error], ['failed', 'RangeError: too far']);
  assert.match(thrown.result?.exception?.stack ?? '', /app\.mjs/);
  const silent = await call('process.reallyExit(0)');
  assert.deepEqual([silent.state, silent.result?.exitStatus], ['failed', 0]);
  assert.match(silent.error ?? '', /before the handler returned/);
});

test('a single-use handler process flushes output files, and fails on a load error or corrupt response', async () => {
  await using node = await functionBench({ isolation });
  const call = async (source: string) =>
    node.run({
      ...(await node.deploy({ 'app.py': source })),
      deployment: { handler: { ...handler, runtime: 'python', file: 'app.py' }, dependencies: null },
      outputs: ['out'],
    });
  const { result } = await call('out = open("out", "w")\ndef handler(event): return out.write("abc")');
  assert.deepEqual([result?.exitStatus, result?.value], [0, { json: '3' }]);
  assert.deepEqual(await Promise.all((result?.files ?? []).map(node.read)), ['abc']);
  const unloaded = (await call('import absent')).result;
  assert.deepEqual([unloaded?.exitStatus, unloaded?.exception?.type], [1, 'Runtime.ImportModuleError']);
  const damaged = await call('def handler(event): print("noise", file=open("../response", "a"), flush=True)');
  assert.deepEqual([damaged.state, damaged.result?.exception?.type], ['failed', 'Runtime.ProtocolError']);
});

test("a run gets the dependencies built for its node's platform, or goes to another node", async () => {
  await using node = await functionBench({ isolation });
  const code = await node.deploy({
    'app.mjs': 'import n from "dep"; console.log(n); export const handler = () => n;',
  });
  const blob = await node.pack({ 'node_modules/dep/index.js': 'module.exports = 42;' });
  const other = { platform: 'other', ...(await node.store('')) };
  const environments = [other, { platform: node.platforms.node ?? '', ...blob }];
  const dependencies = { runtime: 'node', manifest: blob.sha256, lock: blob, environments } as const;
  for (const each of [handler, null]) {
    const { error, stdout } = await node.run({
      ...code,
      command: 'node',
      deployment: { handler: each, dependencies },
    });
    assert.deepEqual([error, stdout], [null, '42\n']);
  }
  const refused = await node.run({
    ...code,
    deployment: { handler, dependencies: { ...dependencies, environments: [other] } },
  });
  assert.match(refused.error ?? '', /built for other/);
  assert.equal(refused.elsewhere, true);
});

test('a dispatch is acknowledged, and can be cancelled, while its bundle is loading', async () => {
  const loading = Promise.withResolvers<void>();
  const bundles: FunctionServices['bundles'] = {
    acquire: (_, signal) =>
      new Promise((resolve) => {
        signal.addEventListener('abort', () => resolve(fail({ code: 'ABORTED', message: 'aborted' })));
        loading.resolve();
      }),
  };
  await using node = await functionBench({}, { bundles });
  const runId = await node.bench.start('', await node.deploy({ run: '' }));
  await loading.promise;
  node.bench.worker.cancel(runId, 1);
  assert.equal((await node.bench.reported(runId)).state, 'cancelled');
  await node.bench.assertNothingLeft(runId);
});

const builder: FunctionServices['builder'] = async () => ({
  command: () =>
    succeed({
      words: ['/bin/sh', '-c', `env; ls /run/secrets; echo locked > ${LOCK_FILE}`],
      variables: { REGISTRY: 'mirror' },
      readOnly: [],
      routes: { registries: [], upstream: { http: '', https: '', noProxy: '' } },
    }),
});

async function build(node: Awaited<ReturnType<typeof functionBench>>, platform = node.platforms.node ?? '') {
  return node.run({
    ...(await node.deploy({ run: '' })),
    build: { stage: 'resolve', runtime: 'node', platform },
    outputs: [LOCK_FILE],
    network: false,
    environment: [{ name: 'PRIVATE', value: '1' }],
    secrets: [{ name: 'PRIVATE', value: Buffer.from('1') }],
  });
}

test('a build has no network, secrets or task variables', { skip: NO_SANDBOX }, async () => {
  await using node = await functionBench({ isolation }, { builder });
  const { error, stdout, result } = await build(node);
  assert.deepEqual([error, result?.isolation?.network, result?.files?.[0]?.name], [null, false, LOCK_FILE]);
  assert.match(stdout, /^REGISTRY=mirror$/m);
  assert.doesNotMatch(stdout, /PRIVATE|SECRETS/);
  assert.match((await build(node, 'other')).error ?? '', /the build is for other/);
});

const proxy = (mode: BuildNetwork) => ({ builder, buildProxy: { mode, create: () => assert.fail() } });

test("a build has the host's network if the proxy is off", { skip: NO_SANDBOX }, async () => {
  await using node = await functionBench({ isolation }, proxy('host'));
  assert.equal((await build(node)).result?.isolation?.network, true);
});

test('a node that requires the build proxy refuses builds if it has no sandbox', async () => {
  await using node = await functionBench({}, proxy('proxy'));
  assert.match((await build(node)).error ?? '', /--build-network proxy/);
});

test('a node with builds turned off refuses them', async () => {
  await using node = await functionBench({}, { builder: null });
  assert.match((await build(node)).error ?? '', /--builds on/);
});

test('a build never runs as root', { skip: NEEDS_ROOT }, async () => {
  await using node = await functionBench({}, { builder });
  assert.match((await build(node)).error ?? '', /never run as root/);
});

test('a node refuses code that was built for another architecture', async () => {
  await using node = await functionBench({ isolation });
  const code = await node.deploy({ run: 'echo ran' });
  const runFor = (system: string) => {
    const built = { source: { sha256: 'a'.repeat(64), size: 1, fileName: 'a' }, key: 'b'.repeat(64), system };
    return node.run({ ...code, deployment: { handler: null, dependencies: null, built } });
  };
  assert.equal((await runFor(systemOf(node.platforms.node ?? ''))).stdout, 'ran\n');
  assert.match((await runFor('vax-glibc2.36')).error ?? '', /built for vax/);
});
