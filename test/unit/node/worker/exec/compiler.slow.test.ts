import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, realpathSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { USUAL_PATH } from '../../../../../node/base/os/search-path.ts';
import { BundleCache } from '../../../../../node/code/bundle/cache.ts';
import { python } from '../../../../../node/code/runtimes/python/runtime.ts';
import type { Installation } from '../../../../../node/code/runtimes/types.ts';
import { checkBytecode } from '../../../../../node/daemon/doctor/doctor.ts';
import { Compiler, DELAY_MS, RETRY_MS, TIME_LIMIT_MS } from '../../../../../node/worker/exec/compiler.ts';
import type { LaunchSpec } from '../../../../../node/worker/process/launch.ts';
import type { Dispatch } from '../../../../../protocols/schema/attempt.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { aLaunch } from '../../../../support/builders/workloads.ts';
import { eventually } from '../../../../support/eventually.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

async function setUp(t: TestContext) {
  const root = mkdtempSync(join(tmpdir(), 'fsched-compiler-'));
  const code = join(root, 'code');
  mkdirSync(code);
  writeFileSync(join(code, 'app.py'), '#'.repeat(40_000));
  const installed: Installation = {
    runtime: 'python',
    executable: join(root, 'python'),
    platform: '',
    version: '',
  };
  const state = {
    installed,
    directories: { code } as { code: string; environment?: string },
    output: 'echo > a',
    hangs: false,
    isFull: false,
    availableBytes: 2 ** 33,
    users: 0,
  };
  const clock = new FakeClock();
  const ports = { clock, logger: silentLogger };
  const cache = new BundleCache(
    { directory: join(root, 'cache'), maxBytes: 100_000 },
    { ...ports, blobPath: async () => null, shortage: () => (state.isFull ? 'full' : null) },
  );
  await cache.start();
  const launches: LaunchSpec[] = [];
  async function run({ job }: LaunchSpec, kill: AbortSignal): Promise<unknown> {
    if (state.hangs || job.kind !== 'compile') return once(kill, 'abort');
    execFileSync('sh', ['-c', `${state.output}; tar cf ../out .`], { cwd: mkdtempSync(join(root, 'run')) });
    return job.store(join(root, 'out'));
  }
  const compiler = new Compiler({
    ...ports,
    functions: () => ({ cache }),
    readMemory: () => ({ totalBytes: 2 ** 34, availableBytes: state.availableBytes }),
    async allocateUser() {
      state.users++;
      return succeed({
        user: { name: 'run', uid: 1, gid: 1 },
        own: true,
        release: async () => void state.users--,
      });
    },
    async launch(launch, kill) {
      launches.push(launch);
      return succeed({ ended: Promise.allSettled([run(launch, kill)]).then(() => null) });
    },
  });
  t.after(async () => {
    await compiler.stop();
    await cache.stop();
    rmSync(root, { recursive: true });
  });
  const find = (changes: Partial<Dispatch> = {}) =>
    compiler.find(aLaunch(changes), { language: python, installed: state.installed }, state.directories);
  async function compile(changes: Partial<Dispatch> = {}) {
    find(changes)?.release();
    clock.advance(DELAY_MS);
    await settled();
    await eventually('the end of the compilation', () => clock.pending().length === 0);
    return find(changes);
  }
  return { root, code, state, clock, launches, compiler, find, compile };
}

test("a version is compiled once, at low priority and with nothing of the function's but its code", async (t) => {
  const { find, compile, launches, state } = await setUp(t);
  const own = {
    tenant: { name: 'a', weights: [1] },
    network: true,
    secrets: [{ name: 'key', value: Buffer.from('secret') }],
    environment: [{ name: 'NODE_OPTIONS', value: '--require ./app.js' }],
    volumes: [],
  };
  assert.equal(find(own), null);
  assert.deepEqual((await compile(own))?.entries, ['a']);
  assert.equal(launches.length, 1);
  const { process, policy } = launches[0] ?? assert.fail();
  assert.deepEqual(
    [process.network, process.secrets, process.environment, process.volumes],
    [false, [], undefined, undefined],
  );
  assert.deepEqual(
    [policy.lowPriority, policy.tenant, process.memoryBytes, state.users],
    [true, own.tenant, 2 ** 30, 0],
  );
});

test('another tenant, version or interpreter does not get the compiled code', async (t) => {
  const { find, compile, state } = await setUp(t);
  assert.ok(await compile());
  assert.equal(find({ tenant: { name: 'b', weights: [1] } }), null);
  assert.equal(find({ taskId: 'other' }), null);
  writeFileSync(state.installed.executable, 'upgraded');
  assert.equal(find(), null);
});

test('compiled code counts against the limit of the cache, but stays while it is in use', async (t) => {
  const { find, compile, state } = await setUp(t);
  state.output = 'head -c 40000 /dev/zero > a';
  await compile({ taskId: 'used' });
  for (const taskId of ['idle', 'new']) (await compile({ taskId }))?.release();
  assert.deepEqual(
    ['used', 'idle', 'new'].filter((taskId) => find({ taskId })),
    ['used', 'new'],
  );
});

for (const [name, fault] of Object.entries({
  'a link out of the output': { output: 'ln -s ../../code a' },
  'too much output': { output: 'head -c 200000 /dev/zero > a' },
  'a full disk': { isFull: true },
  'scarce memory': { availableBytes: 2 ** 28 },
}))
  test(`after ${name}, nothing is stored until a later attempt`, async (t) => {
    const { compile, state, clock } = await setUp(t);
    const healthy = { ...state };
    Object.assign(state, fault);
    assert.equal(await compile(), null);
    Object.assign(state, healthy);
    assert.equal(await compile(), null);
    clock.advance(RETRY_MS);
    assert.ok(await compile());
  });

test('compilers run one at a time, and end at the time limit or when the node stops', async (t) => {
  const { find, compiler, state, clock, launches } = await setUp(t);
  state.hangs = true;
  for (const taskId of ['a', 'b', 'c']) find({ taskId });
  clock.advance(DELAY_MS);
  await eventually('a compiler', () => launches.length > 0);
  clock.advance(TIME_LIMIT_MS);
  await eventually('the next compiler', () => launches.length > 1);
  await compiler.stop();
  await settled();
  assert.deepEqual([launches.length, state.users, clock.pending()], [2, 0, []]);
});

test('after an interruption, the next compiler leaves the user to the run', async (t) => {
  const { find, compiler, state, clock, launches } = await setUp(t);
  state.hangs = true;
  for (const taskId of ['a', 'b']) find({ taskId });
  clock.advance(DELAY_MS);
  await eventually('a compiler', () => launches.length > 0);
  await compiler.interrupt();
  await delay(200);
  assert.equal(state.users, 0);
  clock.advance(DELAY_MS);
  await eventually('the next compiler', () => launches.length > 1);
});

test('a static site starts no compiler', async (t) => {
  const { compile, launches } = await setUp(t);
  const handler = { runtime: 'http', file: 'index.html', name: 'site', site: { directory: '.' } } as const;
  await compile({ deployment: { handler, dependencies: null } });
  assert.deepEqual(launches, []);
});

test('a small function starts no compiler', async (t) => {
  const { compile, code, launches } = await setUp(t);
  writeFileSync(join(code, 'app.py'), 'pass');
  await compile();
  assert.deepEqual(launches, []);
});

test("code in a subdirectory counts, and so do Node's dependencies", async (t) => {
  const { compile, code, state } = await setUp(t);
  mkdirSync(join(code, 'vendor'));
  renameSync(join(code, 'app.py'), join(code, 'vendor/app.py'));
  assert.ok(await compile());
  rmSync(join(code, 'vendor/app.py'));
  state.directories.environment = code;
  assert.equal(await compile({ taskId: 'python' }), null);
  state.installed = { ...state.installed, runtime: 'node' };
  assert.ok(await compile({ taskId: 'node' }));
});

test('compiled code that has vanished is made again', async (t) => {
  const { compile, clock } = await setUp(t);
  const lease = (await compile()) ?? assert.fail();
  lease.release();
  rmSync(lease.directory, { recursive: true });
  clock.advance(RETRY_MS);
  assert.ok(await compile());
});

test('a compiler gets at most half of the available memory', async (t) => {
  const { compile, state, launches } = await setUp(t);
  state.availableBytes = 2 ** 30;
  await compile();
  assert.equal(launches[0]?.process.memoryBytes, 2 ** 29);
});

test('a standard library without bytecode is reported, and compiled on first use', {
  skip: !existsSync('/usr/bin/python3'),
}, async (t) => {
  const { root, state, compile } = await setUp(t);
  // The copy's packages are links, which compileall does not follow.
  const copy =
    'mkdir -p bin lib/$(basename $0) && cp $0 bin/python3 && cd lib/* && ln -s /usr/lib/$(basename $0)/* . && rm -f __pycache__';
  execFileSync('sh', ['-c', copy, realpathSync('/usr/bin/python3')], { cwd: root });
  const probe = async () =>
    (await python.probe(join(root, 'bin/python3'), { searchPath: USUAL_PATH, environment: {} })) ??
    assert.fail();
  state.installed = await probe();
  assert.equal(checkBytecode([state.installed])[0]?.state, 'missing');
  await compile();
  assert.deepEqual(checkBytecode([await probe()]), []);
});
