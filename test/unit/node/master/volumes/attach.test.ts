import assert from 'node:assert/strict';
import { test } from 'node:test';
import { aVolume, mounting, putVolume } from '../../../../support/builders/volumes.ts';
import { TASK } from '../../cluster/state/fixtures.ts';
import { NODE_A, NODE_B } from '../runs/scheduling-fixture.ts';
import { codeOf, problemOf, volumeCluster } from './fixture.ts';

test('a new volume is created once, on a node that is not drained', async () => {
  const { attach, rows, drain } = volumeCluster();
  drain();
  const answers = await Promise.all([mounting(), mounting(), TASK].map((task) => attach(task)));
  assert.deepEqual(
    answers.map((each) => each.ok && each.value.length),
    [1, 0, 0],
  );
  assert.deepEqual(rows(), ['data b 1024 ready']);
});

test('the volumes of a version share a node, which must be able to run it', async () => {
  const { attach, rows, apply } = volumeCluster();
  apply(putVolume({ node: NODE_B, nodeName: 'b' }));
  await attach(mounting({ needs: { cpus: 4 } }, ['more:/m:32M', 'data:/d']));
  assert.equal(rows()[1], 'more b 32 ready');
  apply(putVolume({ id: 'v2', name: 'far' }));
  assert.match(problemOf(await attach(mounting({}, ['far:/f', 'data:/d']))), /one node/);
  for (const changes of [
    { needs: { cpus: 5 } },
    { needs: { memoryBytes: 2 ** 50 } },
    { settings: { network: true } },
  ])
    assert.equal(codeOf(await attach(mounting(changes, ['new:/n']))), 'CONFLICT');
});

test('a volume grows if its node can do that, and never shrinks', async () => {
  const { attach, rows, apply, steps, refuse } = volumeCluster();
  const resize = async (size: string) => {
    const answer = await attach(mounting({}, [`data:/d:${size}`]));
    return answer.ok && answer.value.length;
  };
  apply(putVolume({ node: NODE_B, nodeName: 'b' }));
  assert.deepEqual(
    [await resize('32M'), await resize('32M'), await resize('16M'), await resize('1T'), steps],
    [0, 0, 1, false, ['grow']],
  );
  refuse('grow');
  assert.deepEqual([await resize('64M'), rows()], [false, ['data b 32 ready']]);
});

test('a volume that cannot be used fails the deploy, and is never replaced by an empty one', async () => {
  const { attach, apply, drain, refuse, replies, steps } = volumeCluster();
  const problem = async (name = 'f') => problemOf(await attach(mounting({ name })));
  apply(putVolume());
  apply({ type: 'task-create', task: mounting() });
  assert.equal(await problem(), '');
  assert.match(await problem('g'), /belongs to the function f/);
  drain();
  assert.match(await problem(), /drained/);
  refuse('usage');
  assert.match(await problem(), /broken.*import/);
  replies.usage = () => null;
  assert.equal(codeOf(await attach(mounting())), 'UNAVAILABLE');
  apply({ type: 'member-remove', id: NODE_A, atMs: 1 });
  assert.match(await problem(), /not in this cluster/);
  assert.deepEqual(steps, []);
});

test('during a deploy, its volume is neither given to another function nor deleted', async () => {
  const { attach, service } = volumeCluster();
  const deploy = new AsyncDisposableStack();
  const answers = await Promise.all(['f', 'g'].map((name) => attach(mounting({ id: name, name }), deploy)));
  assert.deepEqual([...answers, await service.delete(aVolume())].map(codeOf), ['OK', 'CONFLICT', 'CONFLICT']);
  await deploy.disposeAsync();
  assert.equal(codeOf(await service.delete(aVolume())), 'OK');
});

test('a function with a volume has one deploy at a time', async () => {
  const { attach } = volumeCluster();
  const deploy = new AsyncDisposableStack();
  await attach(mounting({ id: 'one', name: 'f' }), deploy);
  const next = async () => codeOf(await attach(mounting({ id: 'two', name: 'f' })));
  assert.equal(await next(), 'CONFLICT');
  await deploy.disposeAsync();
  assert.equal(await next(), 'OK');
});
