import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Connection } from '@libp2p/interface';
import { DuplicatePeerDetector } from '../../../../../node/cluster/mesh/duplicate-peer-detector.ts';
import { PeerTable } from '../../../../../node/cluster/mesh/peer-table.ts';
import {
  compareStarts,
  isOlder,
  type ProcessStart,
  readStart,
  writeStart,
} from '../../../../../node/cluster/mesh/process-start.ts';
import type { ControlRequest } from '../../../../../protocols/schema/messages.ts';
import { eventually } from '../../../../support/eventually.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { Fleet, type Node } from './fleet.ts';

const startOf = (atMs: number, digit: string): ProcessStart => ({ atMs, nonce: digit.repeat(32) });
const A = startOf(1, 'a');
const B = startOf(2, 'b');

describe('compareStarts', () => {
  test('compareStarts reports a duplicate only if the first process still responds after the second has responded', () => {
    assert.equal(compareStarts(A, B, A), 'twins');
    assert.equal(compareStarts(B, A, B), 'twins');
  });

  test('compareStarts never mistakes a restart for a duplicate, even if the old connection appears open', () => {
    assert.equal(compareStarts(A, B, null), 'restarted');
    assert.equal(compareStarts(A, B, B), 'restarted', 'the address of the old process leads to the new one');
  });

  test('compareStarts recognizes two connections of the same process', () => {
    assert.equal(compareStarts(A, { ...A }, A), 'same');
  });
});

test('process start records are totally ordered, even with equal timestamps', () => {
  assert.deepEqual([isOlder(A, B), isOlder(B, A)], [true, false]);
  const atOnce = { ...B, atMs: A.atMs };
  assert.deepEqual([isOlder(A, atOnce), isOlder(atOnce, A), isOlder(A, A)], [true, false, false]);
});

test('a process start record survives encoding as a user agent, and other user agents parse as null', () => {
  assert.deepEqual(readStart(writeStart(A)), A);
  for (const other of ['fsched', 'js-libp2p/3.0.0', 'fsched 1-a', undefined])
    assert.equal(readStart(other), null);
});

describe('DuplicatePeerDetector', () => {
  /**
   * Creates a detector with one member. Each fake connection to that member reports the process start record (start
   * time and nonce) that is stored in `starts`.
   */
  function setUp() {
    const clock = new FakeClock();
    const table = new PeerTable({ self: 'self' }, { clock });
    table.setMembers([{ id: 'm', addresses: [] }]);
    const aborted: string[] = [];
    const starts = new Map<Connection, ProcessStart | null>();
    const watch = new DuplicatePeerDetector({
      clock,
      logger: silentLogger,
      table,
      requestReport: async (connection) => {
        const start = starts.get(connection) ?? null;
        return start && { start, addresses: [] };
      },
      notify: async () => {},
      onDuplicate: () => {},
    });
    const connect = (name: string, start: ProcessStart | null): Connection => {
      const remote = { remotePeer: { toString: () => 'm' }, remoteAddr: `/ip4/10.0.0.1/tcp/${name}` };
      const connection = { ...remote, abort: () => aborted.push(name) } as unknown as Connection;
      starts.set(connection, start);
      table.opened(connection);
      void watch.examine(connection);
      return connection;
    };
    return { watch, connect, starts, aborted };
  }

  test('the duplicate detector aborts the stale connection of a member that restarted', async () => {
    const { watch, connect, starts, aborted } = setUp();
    const old = connect('1', A);
    assert.ok(await watch.admits(old));
    await settled();
    starts.set(old, null);
    assert.ok(await watch.admits(connect('2', B)));
    assert.deepEqual([aborted, watch.seen()], [['1'], []]);
  });

  test('the duplicate detector rejects every connection of the newer of two processes with one id', async () => {
    const { watch, connect, aborted } = setUp();
    const first = connect('1', B);
    const second = connect('2', A);
    assert.deepEqual([await watch.admits(first), await watch.admits(second)], [false, true]);
    assert.deepEqual([watch.isBlocked(first), watch.isBlocked(second)], [true, false]);
    assert.equal(await watch.admits(connect('3', B)), false);
    assert.deepEqual(aborted, ['1', '3']);
  });

  test('the duplicate detector accepts members of older releases, which send no start record', async () => {
    const { watch, connect, aborted } = setUp();
    for (const name of ['1', '2']) assert.ok(await watch.admits(connect(name, null)));
    assert.deepEqual(aborted, []);
  });
});

describe('a process with the key of a member', () => {
  const FRAME = Uint8Array.of(7);

  /**
   * Starts two members. A test can then start a duplicate (another mesh with the second member's key) and see the
   * requests sent to the duplicate.
   */
  async function setUp() {
    const fleet = await Fleet.of(2);
    await fleet.form();
    const watcher = fleet.at(0);
    const first = fleet.at(1);
    const told: ControlRequest[] = [];
    const startTwin = async (): Promise<Node> => {
      const twin = await fleet.add({ keyFile: first.keyFile });
      twin.recorder.control = async (_, request) => {
        told.push(request);
        return { type: 'ok' };
      };
      return twin;
    };
    const enter = (node: Node): void => node.mesh.setCluster('test', fleet.known([watcher, node]));
    return { fleet, watcher, first, told, startTwin, enter };
  }

  test("a second process with a member's key has its frames ignored, and is sent the original process's addresses", async () => {
    const { fleet, watcher, first, told, startTwin, enter } = await setUp();
    await using _ = fleet;
    const twin = await startTwin();
    enter(twin);
    // The link to the peer queues Raft frames that are sent before the link has opened.
    await twin.recorder.until(() => twin.recorder.isConnected(watcher.mesh.id));
    twin.mesh.sendRaftFrame(watcher.mesh.id, FRAME);
    await eventually('the twin is told', () => told.length > 0);
    assert.deepEqual(told[0], { type: 'twin', addresses: first.mesh.addresses() });
    const [seen] = watcher.mesh.duplicatePeers();
    assert.deepEqual(
      [seen?.id, seen?.kept, seen?.refused],
      [first.mesh.id, first.mesh.addresses()[0], twin.mesh.addresses()[0]],
    );
    assert.deepEqual(watcher.recorder.frames, []);
    assert.equal(await twin.mesh.findDuplicate(first.mesh.addresses()), first.mesh.addresses()[0]);
    assert.equal(await first.mesh.findDuplicate(twin.mesh.addresses()), null, 'the older one stays');
    assert.equal(await twin.mesh.findDuplicate(twin.mesh.addresses()), null, 'it is not its own twin');
    first.mesh.sendRaftFrame(watcher.mesh.id, FRAME);
    await watcher.recorder.until(() => watcher.recorder.frames.length > 0);
  });

  test('the newer of two processes with one key is rejected, even if it connected first', async () => {
    await using fleet = await Fleet.of(1);
    const older = fleet.at(0);
    const newer = await fleet.add({ keyFile: fleet.at(0).keyFile });
    const watcher = await fleet.add();
    await fleet.form([newer, watcher]);
    older.mesh.setCluster('test', fleet.known([watcher]));
    await eventually('the watcher sees both', () => watcher.mesh.duplicatePeers().length > 0);
    const [seen] = watcher.mesh.duplicatePeers();
    assert.deepEqual([seen?.kept, seen?.refused], [older.mesh.addresses()[0], newer.mesh.addresses()[0]]);
    older.mesh.sendRaftFrame(watcher.mesh.id, FRAME);
    await watcher.recorder.until(() => watcher.recorder.frames.length > 0);
  });

  test('a restarted member is accepted with its old key, even at another address', async () => {
    const { fleet, watcher, first, told, startTwin, enter } = await setUp();
    await using _ = fleet;
    await first.mesh.stop();
    const next = await startTwin();
    enter(next);
    await next.recorder.until(() => next.recorder.isConnected(watcher.mesh.id));
    next.mesh.sendRaftFrame(watcher.mesh.id, FRAME);
    await watcher.recorder.until(() => watcher.recorder.frames.length > 0);
    assert.deepEqual([watcher.mesh.duplicatePeers(), told], [[], []]);
  });
});
