/** An LLC domain disappears while all of its CPUs are offline, without affecting the other domains. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { freeWaysOf, Rig, take } from './partitions-rig.ts';

const DOMAIN_8 = [2, 3];

test('an LLC domain that goes offline affects only its own runs', async () => {
  await using rig = new Rig();
  const node = await rig.node();
  const here = await take(rig, node);
  const there = await take(rig, node, { domain: 8 });
  const shares = await take(rig, node, { domain: 8, sensitive: false });
  for (const lease of [here, there, shares]) await node.enter(lease, rig.processes.fork());
  rig.fs.switchCpus(DOMAIN_8, 'off');
  await node.maintain();
  assert.deepEqual(here.recorded, { enforcement: 'enforced', reason: null });
  for (const { recorded, hold } of [there, shares]) {
    assert.deepEqual(recorded, {
      enforcement: 'unenforced',
      reason: 'all CPUs of LLC domain 8 are offline',
    });
    assert.equal(hold, 'counted');
  }
  assert.deepEqual(await rig.groups(), [here.group], 'nothing is left of the others');
  assert.deepEqual(
    node.view().domains.map(({ id }) => id),
    [0],
  );
  assert.equal((await take(rig, node)).enforcement, 'enforced');
  await node.stop();
  assert.equal(await rig.mask(''), 0xfff, 'root gets back the ways of the others');
});

test('no cache ways are allocated in an LLC domain that has just gone offline', async () => {
  await using rig = new Rig();
  const node = await rig.node();
  rig.fs.switchCpus(DOMAIN_8, 'off');
  const answer = await node.acquire({ runId: 'r', attempt: 1, domain: 8, ways: 2, sensitive: true });
  assert.equal(answer.ok ? null : answer.error.code, 'UNKNOWN_DOMAIN');
  assert.equal(freeWaysOf(node, 8), 0);
});

test('an LLC domain that comes online is allocatable, and existing groups get only its reserved ways', async () => {
  await using rig = new Rig();
  rig.fs.switchCpus(DOMAIN_8, 'off');
  const node = await rig.node();
  const own = await take(rig, node);
  const shares = await take(rig, node, { sensitive: false });
  await node.enter(own, rig.processes.fork());
  await node.enter(shares, rig.processes.fork());
  rig.fs.switchCpus(DOMAIN_8, 'on');
  await node.maintain();
  assert.equal(freeWaysOf(node, 8), 10);
  for (const { group, recorded } of [own, shares]) {
    assert.equal(await rig.mask(group ?? '', 8), 0xc00);
    assert.notEqual(recorded.enforcement, 'unenforced');
  }
  const there = await take(rig, node, { domain: 8, ways: 10 });
  assert.deepEqual([there.enforcement, await rig.mask(there.group ?? '', 8)], ['enforced', 0x3ff]);
});
