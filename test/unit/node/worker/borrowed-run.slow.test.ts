import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, before, describe, test } from 'node:test';
import type { Dispatch } from '../../../../protocols/schema/attempt.ts';
import { eventually } from '../../../support/eventually.ts';
import { sandboxed } from './function-bench.ts';
import { NO_SANDBOX } from './isolation/machine.ts';
import { isAlive } from './launch-bench.ts';
import { residentBench, scaled } from './resident-bench.ts';

const call = (order: Dispatch, code: string): Dispatch => ({
  ...order,
  runId: randomUUID(),
  parameters: JSON.stringify(code),
});

describe('durable runs on resident processes', () => {
  let node: Awaited<ReturnType<typeof residentBench>>;
  before(async () => {
    node = await residentBench({ isolation: NO_SANDBOX ? {} : sandboxed(), outputLimitBytes: 1000 });
  });
  after(() => node[Symbol.asyncDispose]());

  async function run(order: Dispatch, code: string) {
    const report = await node.run(call(order, code));
    const value = report.result?.value;
    return { ...report, value: value && 'json' in value ? JSON.parse(value.json) : report.error };
  }

  test('durable runs reuse a resident process, and each run has its own output and variables', async () => {
    const order = await node.define('python');
    const first = await run(order, 'print("a")');
    assert.deepEqual([first.error, first.stdout, first.result?.warm], [null, 'loading\na\n', false]);
    const flood = await run(order, 'os.system("head -c 20000000 /dev/zero; echo b >&2")');
    assert.deepEqual(
      [flood.value, flood.stdout.length, flood.result?.stdout.truncated, flood.stderr],
      [0, 1000, true, 'b\n'],
    );
    const failed = await run(order, '1 / 0');
    assert.deepEqual([failed.result?.exception?.type, failed.result?.exitStatus], ['ZeroDivisionError', 1]);
    const last = await run(
      { ...order, inputSize: 7 },
      '[n, os.getenv("FSCHED_RUN_ID"), os.getenv("FSCHED_INPUT_SIZE")]',
    );
    assert.deepEqual([last.value, last.stdout, last.result?.warm], [[4, last.runId, '7'], '', true]);
    assert.ok((last.result?.usage?.minorFaults ?? 1e9) < (first.result?.usage?.minorFaults ?? 0));
    assert.equal((await run(order, 'os._exit(3)')).result?.exitStatus, 3);
    assert.equal((await run(order, 'n')).value, 1);
  });

  test('a run with different settings gets a new process, and deleting a function stops its processes', async () => {
    const order = await node.define('python');
    await run(order, 'n');
    const inputs = [{ name: 'data', ...(await node.store('x')) }];
    const secrets = [{ name: 'KEY', value: Buffer.from('x') }];
    for (const change of [
      { reuseProcess: false },
      { inputs },
      scaled({ idleTimeoutMs: 0 }),
      { taskId: 'other' },
      { secrets },
    ])
      assert.equal((await run({ ...order, ...change }, 'n')).value, 1, Object.keys(change).join());
    const pid = (await run({ ...order, secrets }, 'n')).result?.pid ?? 0;
    assert.ok(isAlive(pid));
    node.bench.worker.forgetTask(order.taskId);
    await eventually('its process ends', () => !isAlive(pid));
  });

  test("direct calls reuse a finished run's process, and later runs use that process only if it is idle", async () => {
    const order = await node.define('python');
    await run(order, 'n');
    await using instance = await node.open(order);
    assert.equal(await instance.value('n'), 2);
    assert.equal((await run(order, 'n')).value, 3);
    assert.equal(await instance.value('n'), 4);
    const busy = instance.call('[print("busy", flush=True), time.sleep(300)]', 'busy');
    await eventually('the handler has read the call', () => instance.log('busy') === 'busy\n');
    assert.equal((await run(order, 'n')).value, 1);
    await instance.close();
    const stopped = await busy;
    assert.ok(stopped.type === 'error');
    assert.deepEqual([stopped.failure, stopped.error.type], ['crash', 'Sandbox.Stopped']);
  });

  test('a run that reaches its time limit ends its resident process', async () => {
    const order = await node.define('python');
    await run(order, 'n');
    const { state, result } = await run({ ...order, timeLimitMs: 50 }, 'time.sleep(300)');
    assert.deepEqual([state, isAlive(result?.pid ?? process.pid)], ['timed_out', false]);
  });

  test('a cancelled run on a resident process gets its grace period', {}, async () => {
    const order = await node.define('node', { graceMs: 300_000 });
    const code =
      'process.on("SIGTERM", () => { n = 0; console.log("bye") }); console.log("up"); until(() => !n)';
    const runId = await node.bench.start('', call(order, code));
    await node.bench.written(runId, 'up');
    node.bench.worker.cancel(runId, 1);
    const { state, result } = await node.bench.reported(runId);
    assert.deepEqual(
      [state, Buffer.from(result?.stdout.bytes ?? []).toString()],
      ['cancelled', 'loading\nup\nbye\n'],
    );
  });

  test('simultaneous runs share a process, with separate output', async () => {
    const order = await node.define('python', scaled({ concurrency: 2 }));
    await run(order, 'n');
    const runs = await Promise.all(
      ['a', 'b'].map((id) => run(order, `[print("${id}"), barrier.wait(), print("${id}")]`)),
    );
    assert.deepEqual(
      runs.map(({ stdout }) => stdout),
      ['a\na\n', 'b\nb\n'],
    );
  });
});
