/** What is compiled, and what a failure leaves behind. The launcher is a fake. */
import assert from 'node:assert/strict';
import { chmodSync, readFileSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { BundleCache } from '../../../../../node/code/bundle/cache.ts';
import { javascript } from '../../../../../node/code/runtimes/javascript/runtime.ts';
import { python } from '../../../../../node/code/runtimes/python/runtime.ts';
import type { Interpreter } from '../../../../../node/code/runtimes/types.ts';
import { Compiler, type CompilerDependencies, DELAY_MS } from '../../../../../node/worker/exec/compiler.ts';
import type { LaunchSpec } from '../../../../../node/worker/process/launch.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { scratch } from '../../../../support/builders/directories.ts';
import { aLaunch } from '../../../../support/builders/workloads.ts';
import { eventually } from '../../../../support/eventually.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

const INSTALLED = { executable: '/nonexistent', platform: '', version: '' };
const PYTHON: Interpreter = { language: python, installed: { ...INSTALLED, runtime: 'python' } };
const NODE: Interpreter = { language: javascript, installed: { ...INSTALLED, runtime: 'node' } };
const HALF = '#'.repeat(16 * 1024);
const ENOUGH = { 'a.py': HALF, 'b.py': HALF };

function setUp(t: TestContext, files: Record<string, string>, changes: Partial<CompilerDependencies> = {}) {
  const root = scratch(files);
  t.after(() => root[Symbol.dispose]());
  const clock = new FakeClock();
  const cache = new BundleCache(
    { directory: root.at('cache'), maxBytes: 0 },
    { clock, logger: silentLogger, blobPath: async () => null, shortage: () => null },
  );
  const launches: LaunchSpec[] = [];
  const reasons: string[] = [];
  const releases: unknown[] = [];
  const compiler = new Compiler({
    clock,
    logger: { ...silentLogger, info: (fields) => void reasons.push(Object(fields).reason) },
    functions: () => ({ cache }),
    readMemory: () => ({ totalBytes: 2 ** 34, availableBytes: 2 ** 29 }),
    allocateUser: async () =>
      succeed({
        user: { name: 'run', uid: 1, gid: 1 },
        own: true,
        release: async (isGone) => void releases.push(isGone),
      }),
    async launch(launch) {
      launches.push(launch);
      return succeed({ ended: Promise.resolve({ isGone: true }) });
    },
    ...changes,
  });
  async function compile(interpreter = PYTHON, start: Parameters<Compiler['find']>[0] = aLaunch()) {
    assert.equal(compiler.find(start, interpreter, { code: root.path }), null);
    clock.advance(DELAY_MS);
    await settled();
    await eventually('the end of the compilation', () => clock.pending().length === 0);
  }
  return { root, clock, cache, compiler, launches, reasons, releases, compile };
}

test('32 KiB of source, more than 500 files, and any TypeScript for Node are compiled', async (t) => {
  const empty = (length: number) => Object.fromEntries(Array.from({ length }, (_, at) => [at, '']));
  for (const [name, interpreter, files, count] of [
    ['32 KiB', PYTHON, ENOUGH, 1],
    ['a byte less', PYTHON, { ...ENOUGH, 'b.py': HALF.slice(1), 'data.txt': HALF }, 0],
    ['500 files', PYTHON, empty(500), 0],
    ['501 files', PYTHON, empty(501), 1],
    ['TypeScript beside Python', PYTHON, { 'a.ts': '' }, 0],
    ['TypeScript', NODE, { 'src/a.mts': '' }, 1],
    ['little JavaScript', NODE, { 'a.js': '' }, 0],
  ] as const) {
    const { compile, launches, reasons } = setUp(t, files);
    await compile(interpreter);
    assert.deepEqual([launches.length, reasons], [count, []], name);
  }
});

test('nothing is scheduled without a compiler or without code', (t) => {
  const { compiler, clock, root } = setUp(t, ENOUGH);
  const { compiler: _, ...language } = PYTHON.language;
  compiler.find(aLaunch(), { ...PYTHON, language }, { code: root.path });
  compiler.find(aLaunch(), PYTHON, {});
  assert.deepEqual(clock.pending(), []);
});

test("each compiler has its own name, the version's entry and deployment, and the CPUs of the domain", async (t) => {
  const { compile, launches, releases } = setUp(t, ENOUGH);
  const code = { entry: 'a.py', deployment: { handler: null, dependencies: null } };
  await compile(PYTHON, { ...aLaunch(code), cpus: [1], domainCpus: [1, 2] });
  await compile(PYTHON, { ...aLaunch({ taskId: 'other' }), cpus: [1] });
  assert.partialDeepStrictEqual(launches, [
    { name: 'compile1', cpus: [1, 2], process: code, policy: { sensitive: false } },
    { name: 'compile2', cpus: [1] },
  ]);
  assert.deepEqual(releases, [true, true]);
});

test('a failure is logged with its reason, and frees the user', async (t) => {
  const cases: [Partial<CompilerDependencies>, string, unknown[]][] = [
    [
      { readMemory: () => ({ totalBytes: 2 ** 34, availableBytes: 2 ** 29 - 1 }) },
      'the node is short of memory',
      [],
    ],
    [{ allocateUser: async () => fail({ code: 'FAILED', message: 'no user' }) }, 'no user', []],
    [{ launch: async () => fail({ code: 'NOT_STARTED', message: 'no sandbox' }) }, 'no sandbox', [undefined]],
    [
      {
        launch: async () =>
          succeed({ ended: Promise.resolve({ isGone: false, collected: { problem: 'no archive' } }) }),
      },
      'no archive',
      [false],
    ],
  ];
  for (const [changes, reason, released] of cases) {
    const { compile, reasons, releases } = setUp(t, ENOUGH, changes);
    await compile();
    assert.deepEqual([reasons, releases], [[reason], released]);
  }
});

test("the job fails with the cache's reason if its output cannot be stored", async (t) => {
  const { compile, cache, launches } = setUp(t, ENOUGH);
  t.mock.method(cache, 'obtain', async () => fail({ code: 'NO_SPACE', message: 'full' }));
  await compile();
  const { job } = launches[0] ?? assert.fail();
  assert.ok(job.kind === 'compile');
  await assert.rejects(job.store('archive'), { message: 'full' });
});

test('a standard library is compiled once for all versions', async (t) => {
  const { compile, root } = setUp(t, { python: '#!/bin/sh\necho ran >> "$0.log"\n' });
  chmodSync(root.at('python'), 0o700);
  const installed = { ...PYTHON.installed, executable: root.at('python'), uncompiledLibrary: root.path };
  for (const taskId of ['a', 'b']) await compile({ ...PYTHON, installed }, aLaunch({ taskId }));
  assert.equal(readFileSync(root.at('python.log'), 'utf8'), 'ran\n');
});
