import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { listProcesses, readEnvironment } from '../../../../node/base/os/procfs.ts';
import { instanceWorkload } from '../../../../node/worker/workload.ts';
import { eventually } from '../../../support/eventually.ts';
import { sandboxed } from './function-bench.ts';
import { NO_SANDBOX } from './isolation/machine.ts';
import { residentBench, scaled } from './resident-bench.ts';

async function processesOf(taskId: string): Promise<number[]> {
  const { entries = [] } = (await listProcesses()) ?? {};
  return entries
    .map(({ pid }) => pid)
    .filter((pid) => readEnvironment(pid)?.includes(`FSCHED_TASK_ID=${taskId}`));
}

const isFrozen = (pid: number): boolean =>
  /\) T /.test(readFileSync(`/proc/${pid}/stat`, 'utf8')) ||
  /freez|get_signal/.test(readFileSync(`/proc/${pid}/wchan`, 'utf8'));

describe('resident processes', () => {
  let node: Awaited<ReturnType<typeof residentBench>>;
  before(async () => {
    node = await residentBench({
      isolation: NO_SANDBOX ? {} : sandboxed(),
      disk: { bytes: 8 * 1024 ** 2, files: null },
    });
  });
  after(() => node[Symbol.asyncDispose]());

  for (const [runtime, print] of [
    ['python', 'print'],
    ['node', 'console.log'],
  ] as const) {
    test(`${runtime}: one process serves all calls, and each call has its own log`, async () => {
      await using instance = await node.open(await node.define(runtime));
      for (let index = 0; index < 50; index++) {
        const result = await instance.call(`${print}("é${index}")`, `r${index}`);
        assert.ok(result.type === 'value', JSON.stringify(result));
        assert.equal(result.coldStartMs !== undefined, index === 0);
        assert.equal(instance.log(`r${index}`), `é${index}\n`);
        assert.ok(
          Buffer.from(result.logTail ?? [])
            .toString()
            .endsWith(`é${index}\n`),
        );
      }
      assert.equal(instance.log(null), 'loading\n');
      assert.match(await instance.failure('missing'), /^exception (Name|Reference)Error/);
      const large = 'ü'.repeat(500_000);
      assert.equal(await instance.value(`"${large}"`), large);
      assert.equal(await instance.value('n'), 53);
    });

    test(`${runtime}: a module that cannot load fails each call with its exception`, async () => {
      await using instance = await node.open(await node.define(runtime, {}, 'missing'));
      for (const _ of [1, 2]) assert.match(await instance.failure('1'), /^init (Name|Reference)Error/);
    });
  }

  const ASYNC =
    'import asyncio\nn = 0\nasync def handler(event):\n  global n\n  n += 1\n  print(event)\n  while n < 2: await asyncio.sleep(0.005)\n  print(event)\n  return event';
  for (const [style, runtime, code, source] of [
    ['threads', 'python', '[print("ID"), barrier.wait(), print("ID"), "ID"][3]'],
    ['asyncio', 'python', 'ID', ASYNC],
    ['promises', 'node', 'console.log("ID"); until(() => n > 1).then(() => (console.log("ID"), "ID"))'],
  ] as const)
    test(`simultaneous calls have their own values and logs: ${style}`, async () => {
      await using instance = await node.open(await node.define(runtime, scaled({ concurrency: 2 }), source));
      const values = await Promise.all(['a', 'b'].map((id) => instance.value(code.replaceAll('ID', id), id)));
      assert.deepEqual([...values, instance.log('a'), instance.log('b')], ['a', 'b', 'a\na\n', 'b\nb\n']);
    });

  test('a faulty call affects only itself, and the next call succeeds', async () => {
    await using instance = await node.open(await node.define('python', { memoryBytes: 96 * 1024 ** 2 }));
    for (const [code, expected] of [
      ['os._exit(3)', 'crash Runtime.ExitError'],
      ['os.close(6)', 'crash Runtime.ExitError'],
      ['os.write(6, b"noise\\n")', 'protocol Runtime.ProtocolError'],
      ['os.write(6, b"x value 999999999\\n")', 'protocol Runtime.ProtocolError'],
      ['"x" * 7_000_000', 'exception Function.ResponseSizeTooLarge'],
      ['os.system("yes")', 'limit Function.LogSizeTooLarge'],
      ['[b"x" * 128_000_000, time.sleep(300)]', 'memory Runtime.OutOfMemory'],
      [
        '[[open(str(i), "wb").write(bytes(2_000_000)), time.sleep(0.1 if i < 20 else 300)] for i in range(21)]',
        'limit Function.DiskLimitExceeded',
      ],
    ] as const) {
      assert.equal(await instance.failure(code), expected, code);
      assert.equal(await instance.value('6 * 7'), 42);
    }
  });

  test('a full JavaScript heap is reported as lack of memory', async () => {
    await using instance = await node.open(await node.define('node', { memoryBytes: 128 * 1024 ** 2 }));
    assert.equal(
      await instance.failure('for (let list = []; ; ) list = [list, list]'),
      'memory Runtime.OutOfMemory',
    );
    assert.equal(await instance.failure('process.abort()'), 'crash Runtime.ExitError');
  });

  test('an uncaught error in Node fails only the call that caused it', async () => {
    await using instance = await node.open(await node.define('node', scaled({ concurrency: 2 })));
    assert.equal(await instance.failure('new Promise(() => {})'), 'exception Runtime.UnsettledPromise');
    for (const [raise, type] of [
      ['throw new RangeError()', 'RangeError'],
      ['Promise.reject(new RangeError())', 'Runtime.UnhandledPromiseRejection'],
    ]) {
      const good = instance.value('until(() => n < 0).then(() => me)');
      assert.equal(
        await instance.failure(`new Promise(() => setTimeout(() => { n = -1; ${raise} }))`),
        `exception ${type}`,
      );
      assert.notEqual(await good, await instance.value('me'));
    }
  });

  test('an uncaught error in a socket shared by several Node calls fails all of them', async () => {
    const source = `const net = require('net'), waiting = [];
      const server = net.createServer((peer) => peer.pipe(peer)).listen('\\0shared' + Math.random());
      let socket;
      exports.handler = () => new Promise((resolve) => {
        socket ??= net.connect(server.address()).on('data', () => { throw new RangeError() });
        if (waiting.push(resolve) === 2) socket.write('x');
      });`;
    await using instance = await node.open(await node.define('node', scaled({ concurrency: 2 }), source));
    assert.deepEqual(await Promise.all([instance.failure('1'), instance.failure('2')]), [
      'exception RangeError',
      'exception RangeError',
    ]);
  });

  test('an idle process is frozen with its children, still serves calls, and ends with its instance', async () => {
    const order = await node.define('python', { secrets: [{ name: 'KEY', value: Buffer.from('one') }] });
    await using instance = await node.open(order);
    await instance.value('os.system("sleep 300 &")');
    await eventually('it is frozen', async () => {
      const pids = await processesOf(order.taskId);
      return pids.length >= 2 && pids.every(isFrozen);
    });
    const read = '[n, open(os.environ["FSCHED_SECRETS_DIR"] + "/KEY").read(), sys.stdin.read()]';
    assert.deepEqual(await instance.value(read), [2, 'one', '']);
    instance.site.setWorkload(
      instanceWorkload({ ...order, secrets: [{ name: 'KEY', value: Buffer.from('two') }] }),
    );
    assert.deepEqual(await instance.value(read), [1, 'two', '']);
    await instance.close();
    assert.deepEqual(await processesOf(order.taskId), []);
    assert.equal(await instance.failure('1'), 'not-started');
  });

  test('a frozen process and its children do not survive a crash of the daemon', {}, async () => {
    const taskId = randomUUID();
    const words = [join(import.meta.dirname, 'resident-host.ts'), node.bench.directory, taskId];
    using host = spawn(process.execPath, words, { stdio: ['ignore', 'pipe', 'inherit'] });
    await once(host.stdout, 'readable');
    await eventually('it is frozen', async () => (await processesOf(taskId)).filter(isFrozen).length >= 2);
    host.kill('SIGKILL');
    await eventually('all have ended', async () => (await processesOf(taskId)).length === 0);
  });
});
