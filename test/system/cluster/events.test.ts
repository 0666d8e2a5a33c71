/** An event subscriber resumes at another node when the master dies, and misses nothing. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { test } from 'node:test';
import type { Event } from '../../../client/index.ts';
import { BUNDLE, type DaemonProcess } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { follow } from '../../support/follow-events.ts';
import { sharedCluster } from '../../support/shared-cluster.ts';

const uploaded = (name: string) => (event: Event) =>
  event.type === 'task-uploaded' && event.function_name === name;
const ofTasks = (events: readonly Event[]) =>
  events.flatMap((event) => (event.type === 'task-uploaded' ? [event.function_name] : []));

const threeNodes = sharedCluster(3);

test('after a failover, a subscriber resumes at any node and gets each event once, with the same id', async () => {
  const cluster = await threeNodes();
  const master = await cluster.master();
  const follower = await cluster.follower();
  const names = Array.from({ length: 12 }, (_, index) => `f${index}`);
  const upload = async (node: DaemonProcess, some: readonly string[]): Promise<void> => {
    for (const name of some) await node.upload('f.sh', name, { name, command: 'sh' });
  };

  const before = follow(follower, 0, uploaded('f3'));
  await upload(follower, names.slice(0, 6));
  const first = await before;
  await master.kill('SIGKILL');
  const next = await cluster.master();
  const lastId = first.at(-1)?.id ?? 0;
  // Some events happen while no client is connected, and more while one is.
  await upload(next, names.slice(6, 9));
  const other = cluster.up.find((node) => node !== follower);
  assert.ok(other);
  const later = follow(other, lastId, uploaded('f11'));
  await upload(follower, names.slice(9));
  const heard = [...first, ...(await later)];
  assert.deepEqual(ofTasks(heard), names);
  const change = heard.find((event) => event.type === 'master-changed' && event.id > lastId);
  assert.ok(change?.type === 'master-changed' && change.node_name === next.name, JSON.stringify(heard));
  const ids = heard.map(({ id }) => id);
  assert.deepEqual(
    ids,
    [...new Set(ids)].sort((left, right) => left - right),
  );

  await master.start();
  for (const node of cluster.nodes)
    assert.deepEqual(await follow(node, 0, uploaded('f11')), heard, `as ${node.name} tells it`);
});

test('fsched events reconnects when its node is back', async () => {
  const cluster = await threeNodes();
  const node = await cluster.follower();
  const other = cluster.up.find((each) => each !== node);
  assert.ok(other);
  await node.upload('f.sh', 'earlier', { name: 'earlier', command: 'sh' });
  const lastId = (await follow(node, 0, uploaded('earlier'))).at(-1)?.id;
  const args = [BUNDLE, 'events', '--json', '--type', 'task-uploaded', '--after', String(lastId)];
  const follower = spawn(process.execPath, args, {
    env: node.environment,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const heard: string[] = [];
  let said = '';
  createInterface({ input: follower.stdout }).on('line', (line) =>
    heard.push(JSON.parse(line).function_name),
  );
  follower.stderr.setEncoding('utf8').on('data', (text: string) => {
    said += text;
  });
  const ended = new Promise((resolve) => follower.once('exit', resolve));
  try {
    const hears = (count: number) => eventually(`${count} events`, () => heard.length >= count);
    await node.upload('f.sh', 'a', { name: 'a', command: 'sh' });
    await hears(1);
    const rest = ['--rest', new URL(node.rest).host];
    await node.kill('SIGKILL');
    await eventually('the disconnection to be reported', () => said.includes('reconnecting'));
    await other.upload('f.sh', 'b', { name: 'b', command: 'sh' });
    await node.start(rest);
    await other.upload('f.sh', 'c', { name: 'c', command: 'sh' });
    await hears(3);
    assert.deepEqual(heard, ['a', 'b', 'c']);
  } finally {
    follower.kill('SIGINT');
  }
  assert.equal(await ended, 130);
});
