import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { test } from 'node:test';
import { BUNDLE, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';

test('fsched events reconnects when its node is back', async () => {
  await using cluster = await TestCluster.of(1);
  const node = cluster.first;
  const args = [BUNDLE, 'events', '--json', '--type', 'task-uploaded', '--after', '0'];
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
    // The event happens at another port, so that the command learns of it only by resuming.
    await node.start();
    await node.upload('f.sh', 'b', { name: 'b', command: 'sh' });
    await node.kill('SIGKILL');
    await node.start(rest);
    await node.upload('f.sh', 'c', { name: 'c', command: 'sh' });
    await hears(3);
    assert.deepEqual(heard, ['a', 'b', 'c']);
  } finally {
    follower.kill('SIGINT');
  }
  assert.equal(await ended, 130);
});
