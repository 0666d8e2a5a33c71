/** The decisions of builds and releases by themselves, including each step that can fail. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RunWatch } from '../../../../../node/api/service/run-watch.ts';
import { runsOn, systemOf } from '../../../../../node/base/lib/system-platform.ts';
import { systemRandom } from '../../../../../node/base/os/adapters.ts';
import { unconfirmedUntilMs } from '../../../../../node/cluster/state/release-commands.ts';
import { warningsOf } from '../../../../../node/code/plans/remark.ts';
import { findProduct, hashOf, retainProduct } from '../../../../../node/master/functions/build-products.ts';
import { CommandService } from '../../../../../node/master/functions/command-service.ts';
import { inspectSource } from '../../../../../node/master/functions/inspect-source.ts';
import { MAX_PROCFILE_BYTES, withProcfile } from '../../../../../node/master/functions/procfile.ts';
import { ReleaseService } from '../../../../../node/master/functions/release-service.ts';
import { unusedBuilds } from '../../../../../node/master/functions/unused-builds.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { MAX_GRACE_MS } from '../../../../../protocols/schema/function.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { Run } from '../../../../../protocols/schema/run.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { memberOf, peerId, resultOf, specOf } from '../../../../support/builders/entities.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { imageVariant } from '../../../../support/builders/images.ts';
import { detectIn } from '../../../../support/detection.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { memoryFiles } from '../../../../support/memory-files.ts';
import { assignment, finish, stateWithTask } from '../../cluster/state/fixtures.ts';
import { setUpStages } from './stages-fixture.ts';

type Ending = 'succeeded' | 'failed' | 'timed_out' | 'lost' | 'cancelled';

const TIME_LIMIT_MS = 90_000;
const NODE = peerId('north');
const refused = (message: string) => fail({ code: 'UNAVAILABLE', message } as const);

/** A release service over a real state store. Its commands go to a node that does not respond to questions. */
function setUp(failingStep?: 'find' | 'submit' | 'finished') {
  const { stateStore, apply } = stateWithTask();
  const clock = new FakeClock();
  const task = handlerTask('f');
  apply({ type: 'member-put', member: memberOf(NODE, { name: 'north' }) });
  apply({ type: 'task-create', task });
  const ports = { stateStore, clock, random: systemRandom };
  const watch = new RunWatch(ports);
  const commands = new CommandService({
    ...ports,
    statusCache: { get: () => undefined },
    history: { withKeys: async () => new Map() },
    async admit(spec) {
      if (failingStep === 'submit') return refused('submit');
      apply({ type: 'run-create', spec, assignment: assignment({ node: NODE, atMs: clock.nowMs() }) });
      return succeed(stateStore.run(spec.id) ?? assert.fail());
    },
  });
  if (failingStep === 'find') commands.find = async () => refused('find');
  const service = new ReleaseService(
    { buildTimeLimitMs: TIME_LIMIT_MS },
    {
      ...ports,
      commands,
      isExecuting: async () => null,
      blobStore: { open: async () => null },
      finished: async (id, signal) =>
        failingStep === 'finished' ? refused('finished') : watch.finished(id, signal),
    },
  );
  const reported: (string | null)[] = [];
  const onRun = (id: string | null) => void reported.push(id);

  /** If the command gets a run, that ends after a second in the given state. */
  async function release(ending?: Ending, command = 'migrate', version = task) {
    const pending = service.release(version, { command, jobId: undefined, onRun });
    await settled();
    const [run] = stateStore.activeRuns();
    if (run && ending) end(run.spec.id, ending);
    const answer = await pending;
    return answer.ok ? 'released' : answer.error.message;
  }

  function end(runId: string, state: Ending) {
    apply({ type: 'run-start', runId, attempt: 1, term: 1, atMs: clock.nowMs() });
    clock.advance(1000);
    const atMs = clock.nowMs();
    if (state === 'lost') apply({ type: 'run-requeue', runId, attempt: 1, reason: 'silent', atMs });
    else if (state === 'cancelled') apply({ type: 'run-cancel', runId, atMs });
    else apply({ ...finish(runId), state, error: state === 'failed' ? 'exit 3' : null, atMs });
  }
  return { service, release, reported, apply, clock, runs: () => [...stateStore.runs()] };
}

test('only a release command that ended without a report blocks the next one, until its time is up', async () => {
  for (const ending of ['lost', 'cancelled'] as const) {
    const { release, clock } = setUp();
    const untilMs = clock.nowMs() + TIME_LIMIT_MS + MAX_GRACE_MS;
    await release(ending);
    clock.advance(untilMs - 1 - clock.nowMs());
    assert.match(await release('succeeded'), /may still be running/);
    clock.advance(1);
    assert.equal(await release('succeeded'), 'released');
  }
  const { release, runs } = setUp();
  await release('failed');
  assert.match(await release('lost'), /may have run in part/);

  const lost = runs().find(({ state }) => state === 'lost') ?? assert.fail();
  const until = (changes: Partial<Run>) => unconfirmedUntilMs({ ...lost, ...changes });
  assert.equal(
    until({ startedAtMs: null }),
    until({}) + 1000,
    'an unreported start may be as late as the end',
  );
  assert.equal(until({ startedAtMs: null, finishedAtMs: null }), until({}));
  for (const changes of [
    { state: 'failed' },
    { assignment: null },
    { result: resultOf() },
    { spec: specOf() },
  ] as const)
    assert.equal(until(changes), 0);
});

test('a failed release says how its command ended', async () => {
  for (const [ending, expected] of [
    ['timed_out', /--build-time-limit-ms \(90 s\)/],
    ['lost', /may have run in part/],
    ['failed', /unchanged: exit 3/],
    ['cancelled', /unchanged: cancelled/],
  ] as const) {
    const { release, reported, runs } = setUp();
    assert.match(await release(ending), expected);
    assert.deepEqual(reported, [null, runs()[0]?.spec.id]);
  }
});

test('a failure of any step is passed on, and a stopped master submits nothing', async () => {
  for (const step of ['find', 'submit', 'finished'] as const) assert.equal(await setUp(step).release(), step);
  const { service, release, runs } = setUp('finished');
  assert.deepEqual([await release(), await release(), runs().length], ['finished', 'finished', 1]);
  service.stop();
  assert.match(await release(), /the master changed/);
  const idle = setUp();
  idle.service.stop();
  assert.match(await idle.release(), /the master changed/);
  assert.deepEqual(idle.runs(), []);
});

test('a release behind a silent node says how long to wait, and starts once that node is removed', async () => {
  const { release, apply, clock } = setUp();
  await release('lost');
  clock.advance(MAX_GRACE_MS);
  assert.match(await release('succeeded'), /on north.* wait 2 min$/);
  apply({ type: 'member-remove', id: NODE, atMs: clock.nowMs() });
  assert.equal(await release('succeeded'), 'released');
});

test('only plain words in an image run without a shell', async () => {
  const { release, runs } = setUp();
  const image = { sha256: 'a'.repeat(64), variants: [imageVariant()] };
  const inImage = { ...handlerTask('f'), deployment: { handler: null, dependencies: null, image } };
  await release('succeeded', 'app  migrate', inImage);
  await release('succeeded', 'app $X', inImage);
  await release('succeeded', 'app migrate');
  assert.deepEqual(
    runs().map(({ spec }) => spec.argv),
    [
      ['app', 'migrate'],
      ['/bin/sh', '-c', 'app $X'],
      ['/bin/sh', '-c', 'app migrate'],
    ],
  );
});

test('the largest Procfile is read, and its warnings stay short', () => {
  const lines = Array.from({ length: 200 }, (_, at) => `type${at}: a\nbroken\n`).join('');
  const read = withProcfile({}, Buffer.from(`web: a\n${lines}`.padEnd(MAX_PROCFILE_BYTES, '\n')));
  assert.ok(read.ok);
  assert.match(warningsOf(read.value.remarks).join(), /^line 3 of.*--scale type0=1/);
  assert.doesNotMatch(warningsOf(read.value.remarks).join(), /line 99 |type99/);
});

test("a product replaces only its function's earlier one of that stage, and a tenant finds its own newest", async () => {
  const { stateStore, apply } = stateWithTask();
  const store = {
    stateStore,
    clock: new FakeClock(),
    propose: async (command: Command) => succeed(apply(command)),
  };
  const blobOf = (digit: number) => ({ sha256: `${digit}`.repeat(64), size: 1 });
  const retain = (digit: number, name: string, stage: string, tenant = 'default') => {
    store.clock.advance(1);
    return retainProduct(store, { name, tenant }, { stage, key: hashOf(stage) }, blobOf(digit));
  };
  const stored = () => stateStore.files.all().map(({ sha256 }) => Number(sha256[0]));
  apply({ type: 'tenant-put', tenant: { name: 'other', weight: 1, limits: NO_LIMITS, createdAtMs: 0 } });
  await retain(1, 'f', 'code');
  await retain(2, 'g', 'code');
  await retain(3, 'f', 'code');
  await retain(4, 'f', 'lock');
  await retain(5, 'f', 'code', 'other');
  assert.deepEqual(stored(), [2, 3, 4, 5]);
  assert.deepEqual(findProduct(store, { name: 'f' }, hashOf('code')), blobOf(3));
});

test('a build is advised for each project that nothing builds', async () => {
  for (const [text, expected] of [
    ['{"scripts": {"build": "b"}}', 2],
    ['{"scripts": {}}', 1],
    ['{', 1],
  ] as const) {
    const files = { paths: ['go.mod', 'pom.xml'], read: async () => Buffer.from(text) };
    assert.equal((await unusedBuilds(files, 'pom.xml')).length, expected);
  }
});

test('built code runs on its own system, and on a glibc of the same architecture that is not older', () => {
  assert.deepEqual(['node-24-x86_64-musl', 'pypy-3-11-x86_64-musl'].map(systemOf), [
    'x86_64-musl',
    'x86_64-musl',
  ]);
  for (const [built, own, expected] of [
    ['x-glibc2.9', 'x-glibc2.36', true],
    ['x-glibc2.36', 'x-glibc2.36.9000', true],
    ['x-glibc2.36', 'x-glibc2.9', false],
    ['x-glibc2.36', 'y-glibc2.36', false],
    ['x-glibc2.36', 'x-musl', false],
    ['x-musl', 'x-glibc2.36', false],
    ['x-musl', 'x-musl', true],
  ] as const)
    assert.equal(runsOn(built, own), expected, `${built} on ${own}`);
});

async function inspect(files: Readonly<Record<string, string>>, config: object = {}) {
  const found = await detectIn(memoryFiles(files), { build: 'make', ...config });
  const options = { revision: 3, start: found.ok ? found.value.start : undefined };
  return inspectSource(memoryFiles(files), 'f.zip', { build: 'make', ...config }, options);
}

test('a build gets the named runtime, or else Python if the source has its handler or its dependencies', async () => {
  const python = { 'app.py': 'def handler(event): pass' };
  const needs = { 'requirements.txt': 'flask' };
  for (const [files, config, expected] of [
    [{ Makefile: '' }, {}, /^node false f$/],
    [{ Makefile: '' }, { runtime: 'python3.11', name: 'g' }, /^python false g$/],
    [python, {}, /^python false/],
    [{ ...python, ...needs }, {}, /^python true/],
    [needs, { handler: 'later.handler' }, /^python true/],
    [needs, { handler: 'later.handler', runtime: 'nodejs22.x' }, /^node false/],
    [
      { 'index.mjs': 'export const handler = () => 1', 'package.json': '{"dependencies": {"a": "1"}}' },
      {},
      /^node false/,
    ],
    [{ 'pyproject.toml': '[project' }, { handler: 'later.handler' }, /pyproject.toml/],
  ] as const) {
    const found = await inspect(files, config);
    assert.match(
      found.ok
        ? `${found.value.runtime} ${found.value.declared !== null} ${found.value.fields.name}`
        : found.error,
      expected,
    );
  }
});

test("a build gets the interpreter version and the dependencies that lie beside the source's handler", async () => {
  const app = { 'api/app.py': 'def handler(event): pass' };
  const pinned = { 'api/.python-version': '3.12', 'api/requirements.txt': 'flask' };
  for (const [files, config, expected] of [
    [{ Makefile: '' }, {}, ['f.zip', 'node', '', undefined]],
    [{ Makefile: '' }, { runtime: 'provided.al2023' }, ['f.zip', 'node', '', undefined]],
    [{ Makefile: '' }, { runtime: 'nodejs22.x' }, ['f.zip', 'node', '==22.*', undefined]],
    [{ 'requirements.txt': 'flask' }, { handler: 'later.handler' }, ['f.zip', 'python', '', 'python']],
    [{ ...app, ...pinned }, { handler: 'api/app.handler' }, ['api/app.py', 'python', '==3.12.*', 'python']],
    [{ ...app, 'fsched.json': '{' }, { handler: 'api/app.handler' }, ['api/app.py', 'python', '', undefined]],
  ] as const) {
    const found = await inspect(files, config);
    assert.ok(found.ok, JSON.stringify(found));
    const { fields, runtimeChoice, declared } = found.value;
    const { runtime, versions } = runtimeChoice?.requirement ?? {};
    assert.deepEqual([fields.entry, runtime, versions, declared?.runtime], expected);
  }
  assert.match(
    JSON.stringify(await inspect(app, { min_instances: 3, max_instances: 2 })),
    /"error":.*instances/,
  );
});

test('no build starts without a node, sealed secrets and a committed task', async (t) => {
  const leaving = setUpStages(t);
  leaving.stateStore.onApplied((command) => {
    if (command.type === 'run-create' && command.spec.build?.stage === 'install') delete leaving.platforms.a;
  });
  const outline = await leaving.deploy({ 'requirements.txt': 'flask' }, { build: 'make' });
  assert.deepEqual(outline, ['UNAVAILABLE', 'resolve', 'install']);
  assert.match(leaving.said(), /no node with python accepts runs, so the code/);

  for (const [fault, expected] of [
    [{ seal: refused('no key') }, /no key/],
    [{ propose: fail({ code: 'BUSY' } as const) }, /waiting for a quorum/],
    [{ propose: succeed({ ok: false, code: 'STALE' } as const) }, /key/],
  ] as const) {
    const { deploy, said, runs, faults } = setUpStages(t);
    Object.assign(faults, fault satisfies typeof faults);
    await deploy({ Makefile: '' }, { build: 'make' });
    assert.match(said(), expected);
    assert.deepEqual(runs, []);
  }
});
