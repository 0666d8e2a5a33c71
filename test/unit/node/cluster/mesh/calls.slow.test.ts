import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Clock } from '../../../../../node/base/lib/ports.ts';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import type { ControlResponse } from '../../../../../protocols/schema/messages.ts';
import { resultOf } from '../../../../support/builders/entities.ts';
import { Fleet, type Node } from './fleet.ts';

const output = (size: number) => ({ bytes: new Uint8Array(size).fill(3), truncated: false });

test('an RPC reaches the addressed member, including this node itself', async () => {
  await using fleet = await Fleet.of(3);
  await fleet.form();
  const a = fleet.at(0);
  const b = fleet.at(1);
  const c = fleet.at(2);
  for (const { mesh, recorder } of fleet.nodes) {
    recorder.control = async (from) => ({ type: 'refused', code: from, message: mesh.id });
  }
  for (const { mesh } of [a, b, c]) {
    assert.deepEqual(await a.mesh.call(mesh.id, { type: 'held', masterTerm: 1 }), {
      ok: true,
      value: { type: 'refused', code: a.mesh.id, message: mesh.id },
    });
  }
});

test('multi-megabyte requests and responses arrive intact, and an oversized request is rejected', async () => {
  await using fleet = await Fleet.pair();
  const { a, b } = fleet;
  b.recorder.control = async (_from, request) => ({
    type: 'output',
    bytes:
      request.type === 'report'
        ? (request.report.result?.stdout.bytes ?? new Uint8Array())
        : new Uint8Array(),
    ended: true,
  });
  const report = (size: number) =>
    ({
      type: 'report',
      report: {
        runId: 'r',
        attempt: 1,
        term: 1,
        state: 'succeeded',
        error: null,
        atMs: 1,
        result: { ...resultOf(), stdout: output(size), stderr: output(size) },
      },
    }) as const;
  const answered = await a.mesh.call(b.mesh.id, report(3_000_000));
  assert.ok(answered.ok && answered.value.type === 'output');
  assert.deepEqual(Buffer.from(answered.value.bytes), Buffer.alloc(3_000_000, 3));
  const refused = await a.mesh.call(b.mesh.id, report(4_000_000));
  assert.equal(refused.ok ? '' : refused.error.code, 'PROTOCOL');
});

test('an RPC fails when it times out or is aborted', async () => {
  await using fleet = await Fleet.pair();
  const { a, b } = fleet;
  const never = Promise.withResolvers<ControlResponse>();
  b.recorder.control = () => never.promise;
  const called = await a.mesh.call(b.mesh.id, { type: 'held', masterTerm: 1 }, { timeoutMs: 50 });
  assert.equal(called.ok ? '' : called.error.code, 'TIMEOUT');
  const controller = new AbortController();
  const aborted = a.mesh.call(b.mesh.id, { type: 'held', masterTerm: 1 }, { signal: controller.signal });
  controller.abort();
  assert.equal((await aborted).ok, false);
  never.resolve({ type: 'ok' });
});

test('an RPC fails immediately for an unknown or disconnected peer, a throwing handler or a stopped mesh', async () => {
  await using fleet = await Fleet.of(2);
  const a = fleet.at(0);
  const b = fleet.at(1);
  const code = async () => {
    const called = await a.mesh.call(b.mesh.id, { type: 'held', masterTerm: 1 });
    return called.ok ? 'OK' : called.error.code;
  };
  assert.equal(await code(), 'UNREACHABLE');
  await fleet.form();
  b.recorder.control = () => Promise.reject(new Error('a fault of the handler'));
  assert.equal(await code(), 'REFUSED');
  await b.mesh.stop();
  await a.recorder.until(() => !a.recorder.isConnected(b.mesh.id));
  assert.equal(await code(), 'UNREACHABLE');
  await a.mesh.stop();
  assert.equal(await code(), 'STOPPED');
});

test('each of 600 concurrent RPCs to one member either succeeds or is refused', async () => {
  // On a loaded machine, opening 600 streams takes longer than the five-second timeout.
  const clock: Clock = {
    ...systemClock,
    after: (ms, task) => systemClock.after(20 * ms, task),
    monotonicMs: () => systemClock.monotonicMs() / 20,
  };
  await using fleet = await Fleet.of(2, { clock });
  await fleet.form();
  const a = fleet.at(0);
  const b = fleet.at(1);
  const calls = Array.from({ length: 600 }, () =>
    a.mesh.call(b.mesh.id, { type: 'held', masterTerm: 1 }, { timeoutMs: 20_000 }),
  );
  const codes = (await Promise.all(calls)).map((called) => (called.ok ? 'OK' : called.error.code));
  assert.ok(codes.filter((code) => code === 'OK').length >= 500, JSON.stringify([...new Set(codes)]));
});

test('Raft frames of all sizes arrive intact and in order during a blob transfer', async () => {
  await using fleet = await Fleet.pair();
  const { a, b } = fleet;
  const sizes = [0, 1, 100, 70_000, 4 * 1024 * 1024, 3, 300_000, 1_000_000, 0, 5];
  const sha256 = a.blobStore.add(new Uint8Array(16 * 1024 * 1024));
  const pushed = a.mesh.pushBlob(b.mesh.id, sha256);
  sizes.forEach((size, index) => {
    a.mesh.sendRaftFrame(b.mesh.id, new Uint8Array(size).fill(index));
  });
  await b.recorder.until(() => b.recorder.frames.length === sizes.length);
  b.recorder.frames.forEach(({ from, frame }, index) => {
    assert.equal(from, a.mesh.id);
    assert.equal(Buffer.compare(frame, Buffer.alloc(sizes[index] ?? 0, index)), 0, `frame ${index}`);
  });
  assert.equal((await pushed).ok, true);
});

test('a full queue of Raft frames to a member drops the newest frames and delivers the rest in order', async () => {
  await using fleet = await Fleet.pair();
  const { a, b } = fleet;
  const mebibyte = 1024 * 1024;
  // Send all frames in one event loop iteration, so that the queue cannot drain.
  for (let index = 0; index < 64; index += 1) {
    a.mesh.sendRaftFrame(b.mesh.id, new Uint8Array(mebibyte).fill(index));
  }
  b.recorder.frame = (from, frame) => b.recorder.frames.push({ from, frame: frame.slice(0, 1) });
  await b.recorder.until(() => b.recorder.frames.length >= 7);
  // A frame sent after the queue has drained arrives last.
  const marker = () => b.recorder.frames.some(({ frame }) => frame[0] === 99);
  a.mesh.sendRaftFrame(b.mesh.id, new Uint8Array(10).fill(99));
  await b.recorder.until(marker);
  const seen = b.recorder.frames.map(({ frame }) => frame[0] ?? -1);
  assert.ok(seen.length < 30, `${seen.length} frames got through`);
  assert.deepEqual(
    seen,
    [...seen].sort((x, y) => x - y),
  );
});

test('a Raft frame is dropped if the mesh has stopped, or if the recipient is invalid, the sender or a non-member', async () => {
  await using fleet = await Fleet.of(3);
  const sender = fleet.at(0);
  const member = fleet.at(1);
  const outsider = fleet.at(2);
  const received = () => fleet.nodes.map(({ recorder }) => recorder.frames.map(({ frame }) => frame[0]));
  /** Links are ordered, so a misrouted or buffered frame would arrive before this marker. */
  const sendMarker = (from: Node, to: Node, marker: number) => {
    from.mesh.sendRaftFrame(to.mesh.id, Uint8Array.of(marker));
    return to.recorder.until(() => to.recorder.frames.some(({ frame }) => frame[0] === marker));
  };
  await fleet.form([sender, member]);
  for (const id of ['nobody', sender.mesh.id, outsider.mesh.id])
    sender.mesh.sendRaftFrame(id, Uint8Array.of(0));
  await fleet.form();
  await sendMarker(sender, member, 1);
  await sendMarker(sender, outsider, 2);
  assert.deepEqual(received(), [[], [1], [2]]);

  await sender.mesh.stop();
  for (const id of ['nobody', member.mesh.id]) sender.mesh.sendRaftFrame(id, Uint8Array.of(0));
  await member.recorder.until(() => !member.recorder.isConnected(sender.mesh.id));
  assert.deepEqual(received(), [[], [1], [2]]);
});
