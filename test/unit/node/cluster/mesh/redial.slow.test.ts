import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';
import { eventually } from '../../../../support/eventually.ts';
import { Fleet, type Node } from './fleet.ts';

async function lost(node: Node, id: string) {
  await node.recorder.until(() => !node.recorder.isConnected(id));
}
async function found(node: Node, id: string) {
  await node.recorder.until(() => node.recorder.isConnected(id));
}

test('the mesh reconnects to a member that restarts on the same address', async () => {
  await using fleet = await Fleet.pair();
  const { a, b } = fleet;
  const [listen = ''] = b.mesh.addresses();
  await b.mesh.stop();
  await lost(a, b.mesh.id);
  const view = a.mesh.peers()[0];
  assert.equal(view?.connected, false);
  assert.ok(view?.redial !== null, 'it is being dialled');
  const again = await fleet.add({ keyFile: b.keyFile, listen: [listen] });
  assert.equal(again.mesh.id, b.mesh.id);
  // The restarted node knows no addresses, so the other node must dial it.
  again.mesh.setCluster('test', [{ id: a.mesh.id, addresses: [] }]);
  await found(a, b.mesh.id);
  assert.equal(a.mesh.peers()[0]?.redial, null);
});

test('a member that restarts on another address is recognized by its peer id when it dials in', async () => {
  await using fleet = await Fleet.pair();
  const { a, b } = fleet;
  await b.mesh.stop();
  await lost(a, b.mesh.id);
  const again = await fleet.add({ keyFile: b.keyFile });
  assert.notDeepEqual(again.mesh.addresses(), b.mesh.addresses());
  again.mesh.setCluster('test', fleet.known([a]));
  await found(a, b.mesh.id);
  assert.equal((await a.mesh.call(b.mesh.id, { type: 'held', masterTerm: 1 })).ok, true);
});

test('a member is dialled immediately when its address changes', async () => {
  await using fleet = await Fleet.pair();
  const { a, b } = fleet;
  await b.mesh.stop();
  await lost(a, b.mesh.id);
  const again = await fleet.add({ keyFile: b.keyFile });
  again.mesh.setCluster('test', [{ id: a.mesh.id, addresses: [] }]);
  a.mesh.setCluster('test', fleet.known([a, again]));
  await found(a, b.mesh.id);
});

test('reach() reconnects a member at an unknown address without duplicating the connection', async () => {
  await using fleet = await Fleet.pair();
  const { a, b } = fleet;
  await b.mesh.stop();
  await lost(a, b.mesh.id);
  const again = await fleet.add({ keyFile: b.keyFile });
  // Neither node knows the other's current address.
  again.mesh.setCluster('test', [{ id: a.mesh.id, addresses: [] }]);
  const [address = ''] = again.mesh.addresses();
  assert.equal(await a.mesh.reach(address), true);
  await found(a, b.mesh.id);
  const { remoteAddress } = a.mesh.peers()[0] ?? {};
  for (let time = 0; time < 3; time += 1) assert.equal(await a.mesh.reach(address), true);
  assert.equal(a.mesh.peers()[0]?.remoteAddress, remoteAddress);
  assert.equal((await a.mesh.call(b.mesh.id, { type: 'held', masterTerm: 1 })).ok, true);
  assert.equal(await a.mesh.reach('127.0.0.1:1'), false);
});

test("a different node at a member's address is not mistaken for that member", async () => {
  await using fleet = await Fleet.pair();
  const { a, b } = fleet;
  const [listen = ''] = b.mesh.addresses();
  await b.mesh.stop();
  await lost(a, b.mesh.id);
  const impostor = await fleet.add({ listen: [listen] });
  impostor.mesh.setCluster('test', fleet.known([a, impostor]));
  const dials = () => a.mesh.peers()[0]?.redial?.attempts ?? 0;
  const before = dials();
  await eventually('two dials', () => dials() >= before + 2);
  assert.equal(a.recorder.isConnected(b.mesh.id), false);
  assert.equal(a.recorder.isConnected(impostor.mesh.id), false);
});

test('members that dial each other simultaneously never report a disconnect', async () => {
  await using fleet = await Fleet.of(5);
  await fleet.form();
  for (const { mesh } of fleet.nodes) {
    for (const { id } of mesh.peers()) {
      if (id !== mesh.id) assert.equal((await mesh.call(id, { type: 'held', masterTerm: 1 })).ok, true);
    }
  }
  for (const { recorder } of fleet.nodes) {
    assert.deepEqual(
      recorder.changes.filter(({ connected }) => !connected),
      [],
    );
  }
});

test('the mesh detects a killed member from the broken connection, without waiting for a ping to fail', async (t) => {
  // The killed child cannot remove its temporary files.
  const scratch = directoryWith(t);
  // Disable the periodic checks, so that only the broken connection can reveal the loss.
  await using fleet = await Fleet.of(1, { clock: { ...systemClock, every: () => () => {} } });
  const a = fleet.at(0);
  const child = spawn(
    process.execPath,
    [
      ...process.execArgv.filter((flag) => !flag.startsWith('--test')),
      fileURLToPath(new URL('./lone-node.ts', import.meta.url)),
      JSON.stringify(fleet.known()),
    ],
    { stdio: ['ignore', 'pipe', 'inherit'], env: { ...process.env, NODE_TEST_CONTEXT: '', TMPDIR: scratch } },
  );
  try {
    const known = await firstLine(child);
    a.mesh.setCluster('test', [JSON.parse(known)]);
    const { id } = JSON.parse(known) as { id: string };
    await found(a, id);
    assert.equal((await a.mesh.call(id, { type: 'held', masterTerm: 1 })).ok, true);
    child.kill('SIGKILL');
    await lost(a, id);
  } finally {
    child.kill('SIGKILL');
  }
});

test('a process exits by itself after its mesh has stopped', async () => {
  const child = spawn(
    process.execPath,
    [
      ...process.execArgv.filter((flag) => !flag.startsWith('--test')),
      fileURLToPath(new URL('./lone-node.ts', import.meta.url)),
      'stop',
    ],
    { stdio: ['ignore', 'pipe', 'inherit'], env: { ...process.env, NODE_TEST_CONTEXT: '' } },
  );
  const exited = once(child, 'exit');
  await firstLine(child);
  const [code] = await exited;
  assert.equal(code, 0);
});

async function firstLine(child: ChildProcess): Promise<string> {
  if (child.stdout === null) throw new Error('no output');
  const lines = createInterface(child.stdout);
  const [line] = (await once(lines, 'line')) as [string];
  return line;
}
