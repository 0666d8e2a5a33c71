/**
 * Tests deployed handlers through the CLI, REST and the typed client. Every client talks to a follower, which forwards
 * to the master.
 */
import assert from 'node:assert/strict';
import { availableParallelism } from 'node:os';
import { after, test } from 'node:test';
import { createFschedClient } from '../../../client/index.ts';
import { storedZip } from '../../support/builders/archives.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';

const cluster = await TestCluster.of(2, ['--rate-limit', 'none']);
const node = await cluster.follower();
const user = new FunctionUser(node);
after(async () => {
  user[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});

const ECHO = 'def handler(event):\n    print("a log line")\n    return event\n';
const QUICK = ['--profiler', 'wallclock', '--executions', '2'];

async function deploy(file: string, source: string, ...flags: string[]) {
  user.write({ [file]: source });
  return user.json('deploy', file, ...flags);
}

const finished = (id: string) =>
  eventually('the result', async () => (await node.get(`/runs/${id}`)).json.result);

test("a handler's return value is passed on exactly, separately from its logs", async () => {
  await deploy('echo.py', ECHO);
  const event = '{"id":9007199254740993}';
  user.write({ 'event.json': Buffer.from(`\ufeff${event}\r\n`, 'utf16le') });
  const { stdout, stderr } = await user.run('invoke', 'echo', '@event.json');
  assert.equal(stdout, `${event}\n`);
  assert.match(stderr, /a log line/);
  const durable = await user.run('invoke', 'echo', event, '--durable', '--json');
  assert.match(durable.stdout, /"value": \{\s+"id": 9007199254740993\s/);
  for (const body of [event, 'null', '"$&"', 'false']) {
    const request = { method: 'POST', body, headers: { 'content-type': 'application/json' } };
    assert.equal(await (await node.fetch('/functions/echo/invoke', request)).text(), body);
    const response = await node.fetch('/functions/echo/invoke?durable=true', request);
    assert.equal(await response.text(), body);
    const run = await node.fetch(`/runs/${response.headers.get('fsched-run-id')}`);
    assert.ok((await run.text()).includes(`"value":${body}`));
  }
  assert.equal((await user.json('deploy', 'echo.py')).created, false);
});

test('a handler can return a value of 6 MiB, and one byte more is an error', async () => {
  await deploy('large.mjs', 'export const handler = async ({ n }) => "x".repeat(n);');
  const n = 6 * 1024 ** 2 - 2;
  assert.equal((await node.post('/functions/large/invoke', { n })).json.length, n);
  assert.equal((await node.post('/functions/large/invoke', { n: n + 1 })).status, 422);
});

test("a handler's exception is reported with its type, message and stack, also in a benchmark", async () => {
  await deploy(
    'broken.py',
    'import sys\ndef handler(event):\n    print("about to fail", file=sys.stderr)\n    return event["width"]\n',
  );
  const { status, json } = await node.post('/functions/broken/invoke', {});
  assert.deepEqual([status, json.exception.type, json.exception.message], [422, 'KeyError', "'width'"]);
  assert.match(await user.fails(1, 'invoke', 'broken'), /broken\.py", line 4/);
  assert.match(await user.fails(1, 'benchmark', 'broken', '5', ...QUICK), /about to fail[\s\S]*line 4/);
});

test('a run whose input size is guessed from an event field reports that field, and gets no prediction', async () => {
  await deploy('guessed.py', ECHO);
  await user.ok('benchmark', 'guessed', '100000', '--event', '{"size":100000}', ...QUICK);
  const run = await user.json('invoke', '--durable', 'guessed', '{"size":100000}');
  assert.deepEqual([run.choice, run.receipt, run.result.size_guess.field], [null, null, 'size']);
});

test('a benchmark with an event but no input size applies to runs with any event', async () => {
  await deploy('unsized.py', ECHO);
  const benchmark = ['benchmark', 'unsized', '--event', '{"size":100000}', ...QUICK];
  await user.fails(2, ...benchmark, '--event', '{"size":5}');
  const { profile, recommendation } = await user.json(...benchmark);
  assert.deepEqual([profile.input_size, profile.unsized, recommendation.verdict], [0, true, 'cannot-tell']);
  const { carried_profiles } = await user.json('deploy', 'unsized.py', '--time-limit', '1m');
  assert.deepEqual(carried_profiles, { version: 1, count: 1, changed: [] });
  const { mode, result } = await user.json('invoke', '--durable', 'unsized', '{"rows":[1,2]}');
  assert.deepEqual([mode, result.size_guess, result.value], ['BENCHMARKED', undefined, { rows: [1, 2] }]);
});

test("handlers work with the original API's routes, with arrays and with several --event options", async () => {
  const { task_id } = await deploy('sized.py', ECHO, '--size-from', 'width');
  await user.ok('benchmark', 'sized', '--event', '{"width":10}', '--event', '{"width":20}', ...QUICK);
  const original = () =>
    node.post(
      '/controller/task/run',
      { task_id, command: 'python', input_size: 20 },
      { 'idempotency-key': 'k' },
    );
  const { json } = await original();
  assert.deepEqual([json.mode, json.result.value], ['BENCHMARKED', { width: 20 }]);
  assert.equal((await original()).json.result.id, json.result.id);
  assert.equal(
    await user.ok('run', 'sized', '--event', '{"width":10,"a":1}'),
    'a log line\n{"width":10,"a":1}',
  );
  const ids = (await user.ok('submit', 'sized', '{"width":1}', '--array', '1-2')).split('\n');
  assert.deepEqual(
    (await Promise.all(ids.map(finished))).map(({ value }) => value.array_index),
    [1, 2],
  );
});

test('a handler that exceeds its time limit gets SIGTERM first', async () => {
  await deploy(
    'slow.sh',
    'trap "echo cleaning up >&2; exit 0" TERM\nsleep 600 & wait\n',
    '--time-limit',
    '3s',
    '--grace',
    '1m',
  );
  assert.match(await user.fails(7, 'invoke', 'slow'), /cleaning up/);
});

test('the typed client deploys an archive and invokes it', async () => {
  const client = createFschedClient({ url: node.rest, token: node.apiToken });
  const zip = storedZip({
    'index.js': 'exports.handler = async (_, c) => [c.functionName, c.functionVersion];',
  });
  const { data: file } = await client.POST('/files', { body: new Blob([new Uint8Array(zip)]) });
  assert.ok(file);
  assert.equal(
    (await client.POST('/functions', { body: { sha256: file.sha256, file_name: 'typed.zip' } })).error,
    undefined,
  );
  const { data } = await client.POST('/functions/{name}/invoke', {
    params: { path: { name: 'typed' } },
    body: {},
  });
  assert.deepEqual(data, ['typed', '1']);
});

test('mistakes in deploying or calling a handler are reported before anything runs', async () => {
  user.write({ 'two/a.py': ECHO, 'two/b.py': ECHO });
  assert.match(await user.fails(5, 'deploy', 'two'), /a\.py:handler, b\.py:handler/);
  assert.match(await user.fails(5, 'deploy', 'two/a.py', '--network'), /--allow-network/);
  assert.match(await user.fails(2, 'deploy', 'absent'), /ENOENT/);
  assert.match((await user.run('task', 'upload', 'two/a.py')).stderr, /fsched deploy/);
  assert.equal((await (await cluster.master()).post('/functions/a/invoke', {})).status, 409);
  assert.equal((await user.json('runs', '--task', 'a')).total, 0);
});

test('a benchmark times warm calls within its executions, and its advice keeps the measurement', async () => {
  await deploy(
    'warm.py',
    'import time\ntime.sleep(1)\ndef handler(event):\n    print("called")\n    time.sleep(0.02)\n',
  );
  const { profile, recommendation } = await user.json('benchmark', 'warm', '1', ...QUICK);
  const { task_id, run_id } = (await node.get('/runs')).json.runs[0];
  assert.equal((await node.get(`/runs?task_id=${task_id}`)).json.runs.length, 1);
  assert.equal((await node.get(`/runs/${run_id}`)).json.result.stdout, 'called\n'.repeat(3));
  assert.deepEqual([profile.calls, profile.points[0].seconds.length], [3, 2]);
  // Other tests may keep the machine busy, which a benchmark reports first.
  assert.match(profile.interference.obstacle, /^(few-calls|busy)$/);
  assert.ok(profile.points[0].mean_seconds < 1);
  const updated = await user.json(...recommendation.full_command.split(' ').slice(1));
  assert.deepEqual((await node.get(`/tasks/${updated.task_id}`)).json.profiles, [profile]);
});

test('a benchmark survives a handler that fails or hangs when it is called again', async () => {
  for (const action of ['raise KeyError()', 'time.sleep(600)']) {
    await deploy(
      'once.py',
      `import time\nseen = []\ndef handler(event):\n    if seen: ${action}\n    seen.append(1)\n`,
    );
    const { profile } = await user.json('benchmark', 'once', '1', '--time-limit', '3s', ...QUICK);
    assert.deepEqual([profile.calls, profile.interference.obstacle], [undefined, 'call-failed']);
  }
});

const SLOW_PRINTER = `import time
def handler(event, context):
    print("order", end=" ")
    time.sleep(0.005)
    print(event, "is", "ready")
    print("done", end="")
`;

test('a line that is written in pieces is one entry, with and without concurrency', async () => {
  user.write({ 'shop.py': SLOW_PRINTER });
  const ids = [1, 2, 3, 4];
  for (const concurrency of ['1', '4']) {
    const name = `shop${concurrency}`;
    await user.ok('deploy', 'shop.py', '--name', name, '--concurrency', concurrency);
    await Promise.all(ids.map((id) => node.post(`/functions/${name}/invoke`, id)));
    const texts = await eventually('the last line of every call', async () => {
      const { entries } = (await node.get(`/functions/${name}/logs`)).json;
      const all: string[] = entries.map(({ text }: { text: string }) => text);
      return all.filter((text) => text.endsWith('done')).length === ids.length && all;
    });
    assert.deepEqual(texts.sort(), ids.flatMap((id) => [`order ${id} is ready\n`, 'done']).sort());
  }
});

test('a large event and its value pass between nodes', async () => {
  // From here on, all work executes on the master.
  await user.ok('drain', node.name);
  const event = { text: 'x'.repeat(2 * 1024 ** 2) };
  assert.deepEqual((await node.post('/functions/echo/invoke', event)).json, event);
});

/** Submits events with n = 0, 1, 2, … at once, and checks that each run returns its own. Returns the runs' pids. */
async function expectEchoes(name: string, count: number): Promise<Set<number>> {
  const submit = async (_: unknown, n: number): Promise<string> =>
    (await node.post('/submit', { function_name: name, parameters: { n } })).json.run_id;
  const pids = new Set<number>();
  for (const [n, id] of (await Promise.all(Array.from({ length: count }, submit))).entries()) {
    const result = await finished(id);
    assert.deepEqual(result.value, { n }, JSON.stringify(result));
    pids.add(result.pid);
  }
  return pids;
}

test('runs that share a handler process all execute at the same time, and a few processes serve a backlog', async () => {
  const meet =
    'import threading\nbarrier = threading.Barrier(20)\ndef handler(event):\n    barrier.wait(40)\n    return event\n';
  await deploy('meet.py', meet, '--concurrency', '20');
  await expectEchoes('meet', 20);
  const { size } = await expectEchoes('echo', 100);
  // Normally there is one process per CPU. The margin allows for an extreme stall of the machine, which the node
  // mistakes for a handler that waits for I/O.
  assert.ok(size <= availableParallelism() + 20, `${size} processes`);
});

test('ten runs with a tenth of a CPU fit on each CPU', async () => {
  const count = 10 * Math.min(2, availableParallelism());
  await node.upload('nap.sh', 'sleep 600', { cpus: '0.5' });
  await user.ok('submit', 'nap', '--cpus', '0.1', '--array', `1-${count}`, '--detach');
  const running = async () => (await node.get('/runs?state=running')).json;
  await eventually(`${count} running runs`, async () => (await running()).total === count);
  assert.equal((await running()).runs[0].cpus, 0.1);
});
