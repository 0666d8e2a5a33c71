import assert from 'node:assert/strict';
import { readlinkSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { systemClock } from '../../../../node/base/os/adapters.ts';
import { LoopbackGuard } from '../../../../node/base/os/loopback-guard.ts';
import { SocketOwners } from '../../../../node/base/os/socket-owners.ts';
import { listenOnFreePort } from '../../../support/local-server.ts';
import { functionBench, sandboxed } from './function-bench.ts';
import { NO_SANDBOX } from './isolation/machine.ts';

test("a run's args replace the file name and the input size on the command line", async () => {
  await using node = await functionBench();
  assert.equal((await node.run({ command: 'printf [%s]', args: ['a b', ''] })).stdout, '[a b][]');
  assert.equal((await node.run({ command: 'echo', args: [] })).stdout, '\n');
  assert.match((await node.sh('', { args: ['a\0b'] })).error ?? '', /NUL/);
  assert.match((await node.sh('', { args: ['a'.repeat(200_000)] })).error ?? '', /128 KiB/);
  assert.match((await node.sh('', { args: Array(50).fill('a'.repeat(100_000)) })).error ?? '', /1 MiB/);
});

test('a run with args does not take a pre-warmed process', async () => {
  await using node = await functionBench();
  const task = { warm: 1, fileName: 'task.js' };
  const { stdout, error } = await node.run({ ...task, args: ['-p', '6 * 7'] });
  assert.deepEqual([stdout, error], ['42\n', null]);
  let isWarm = false;
  for (let tries = 0; !isWarm && tries < 100; tries++) {
    isWarm = (await node.run(task)).result?.warm === true;
    for (const n of ['1', '2']) assert.equal((await node.run({ ...task, args: ['-p', n] })).stdout, `${n}\n`);
  }
  assert.ok(isWarm);
});

test("a run's network access follows the function's setting, as far as the node allows it", {
  skip: NO_SANDBOX,
}, async () => {
  const host = `${readlinkSync('/proc/self/ns/net')}\n`;
  for (const [options, expected] of [
    [{}, [false, 'refused', false]],
    [{ allowNetwork: true }, [false, true, false]],
    [{ sandboxNetwork: true }, [true, true, false]],
    [{ sandbox: 'off' }, [true, true, 'refused']],
  ] as const) {
    await using node = await functionBench({ isolation: { ...sandboxed(), ...options } });
    for (const [index, setting] of [{}, { network: true }, { network: false }].entries()) {
      const { stdout, elsewhere, result } = await node.sh('readlink /proc/self/ns/net', setting);
      assert.equal(elsewhere ? 'refused' : stdout === host, expected[index]);
      assert.equal(result?.isolation?.network ?? 'refused', expected[index]);
    }
  }
});

test("a run's loopback connection is not trusted as the daemon's user, unlike that user's other processes", {
  skip: NO_SANDBOX,
}, async () => {
  const guard = new LoopbackGuard({ sockets: new SocketOwners(), clock: systemClock });
  await using server = createServer(async (socket) => {
    const local = { address: socket.localAddress, port: socket.localPort };
    socket.end(
      `owner ${await guard.ownerOf(local, { address: socket.remoteAddress, port: socket.remotePort })}`,
    );
  });
  const port = await listenOnFreePort(server);
  await using node = await functionBench(
    { isolation: { sandbox: 'on', allowNetwork: true } },
    { guardLoopback: () => guard.enter() },
  );
  const runId = await node.bench.start(`cat < /dev/tcp/127.0.0.1/${port}; sleep 1000`, {
    command: 'bash',
    network: true,
  });
  assert.equal(await node.bench.written(runId, 'owner'), 'owner null');
  assert.equal(await text(connect(port, '127.0.0.1')), `owner ${process.geteuid?.()}`);
});

for (const [where, isolation, skip] of [
  ['in', sandboxed(), NO_SANDBOX],
  ['without', {}, false],
] as const) {
  test(`a run with a grace period gets SIGTERM and then SIGKILL, ${where} a sandbox`, {
    skip,
  }, async () => {
    await using node = await functionBench({ isolation });
    const { bench } = node;
    for (const [trap, graceMs, exitStatus] of [
      ['exit 0', 300_000, 0],
      ['', 20, 137],
    ] as const) {
      const runId = await bench.start(`trap '${trap}' TERM; echo ready; while :; do sleep 1; done`, {
        command: 'sh',
        graceMs,
      });
      await Promise.all([bench.started(runId), bench.written(runId, 'ready')]);
      bench.worker.cancel(runId, 1);
      const { state, result } = await bench.reported(runId);
      assert.deepEqual([state, result?.exitStatus], ['cancelled', exitStatus]);
      await bench.assertNothingLeft(runId);
    }
    const { state, result } = await node.sh('exec sleep 1000', { graceMs: 300_000, timeLimitMs: 20 });
    assert.deepEqual([state, result?.signal], ['timed_out', 'SIGTERM']);
  });
}

test('only deployed functions have a default grace period, and only where the driver supports one', async () => {
  await using node = await functionBench();
  const script = 'exec sleep 1000';
  const deployed = await node.deploy({ 'main.sh': script });
  for (const [changes, signal] of [
    [deployed, 'SIGTERM'],
    [{ ...deployed, graceMs: 0 }, 'SIGKILL'],
    [{}, 'SIGKILL'],
  ] as const) {
    const { state, result } = await node.sh(script, { ...changes, timeLimitMs: 20 });
    assert.deepEqual([state, result?.signal], ['timed_out', signal]);
  }
});
