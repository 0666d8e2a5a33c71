import assert from 'node:assert/strict';
import { test } from 'node:test';
import { stopsFunction } from '../../../../../node/master/volumes/condition.ts';
import { CHECK_MS, TICK_MS } from '../../../../../node/master/volumes/volume-health.ts';
import { SWEEP_MS } from '../../../../../node/master/volumes/volume-service.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { aVolume, putVolume } from '../../../../support/builders/volumes.ts';
import { textOf } from '../../../../support/problems.ts';
import { NODE_A, NODE_B } from '../runs/scheduling-fixture.ts';
import { codeOf, volumeCluster } from './fixture.ts';

function setUp(level?: number) {
  const cluster = volumeCluster(level);
  cluster.apply(putVolume());
  cluster.service.start();
  return cluster;
}
type Cluster = ReturnType<typeof setUp>;

const reporting = (found: Cluster['found']) => (cluster: Cluster) => Object.assign(cluster.found, found);
const removeNode = ({ apply }: Cluster) => apply({ type: 'member-remove', id: NODE_A, atMs: 1 });
const silence = ({ silent, replies }: Cluster) => {
  silent.add(NODE_A);
  replies.usage = () => null;
};
const ADOPT = /"fsched volume import data DATA-DIR\/volumes\/v1 --force".*"fsched volume restore data /;
const CASES = [
  {
    status: 'ready',
    cause: reporting({ usedShare: 0.9 }),
    remedy: /90% full.*--volume/,
    stops: false,
    keeps: false,
  },
  {
    status: 'full',
    cause: reporting({ usedShare: 1 }),
    remedy: /is full.*--volume/,
    stops: false,
    keeps: false,
  },
  {
    status: 'node-drained',
    cause: ({ drain }: Cluster) => drain(),
    remedy: /undrain a/,
    stops: true,
    keeps: false,
  },
  {
    status: 'went-back',
    cause: reporting({ wentBack: true }),
    remedy: /volume accept data/,
    stops: true,
    keeps: true,
  },
  { status: 'damaged', cause: reporting({ problem: 'broken' }), remedy: ADOPT, stops: true, keeps: true },
  { status: 'node-away', cause: silence, remedy: ADOPT, stops: true, keeps: true },
  { status: 'node-removed', cause: removeNode, remedy: ADOPT, stops: true, keeps: true },
];

for (const { status, cause, remedy, stops, keeps } of CASES) {
  test(`health and the list name a volume that is ${status}, and the remedy`, async () => {
    const cluster = setUp();
    const { service, clock } = cluster;
    cause(cluster);
    await clock.block(TICK_MS);
    const condition = service.health.conditions()[0] ?? assert.fail();
    const view = await service.view(aVolume());
    assert.equal(condition.status, status);
    assert.match(condition.warning ?? '', /^the volume data /);
    assert.match(condition.warning ?? '', remedy);
    assert.equal(stopsFunction(condition), stops);
    assert.equal(view.status, status);
    assert.equal(view.warning, condition.warning);
    assert.partialDeepStrictEqual(service.health.problems(), [
      { details: condition.warning, isOutage: stops },
    ]);
  });

  test(`an import ${keeps ? 'keeps' : 'deletes'} the files of a volume that is ${status}`, async () => {
    const cluster = setUp();
    cause(cluster);
    await cluster.service.create([{ wanted: aVolume(), replaces: aVolume() }], {
      hosts: cluster.hosts.slice(1),
    });
    await cluster.clock.block(SWEEP_MS);
    assert.deepEqual(cluster.rows(), ['data b 16 ready']);
    assert.equal(cluster.steps.includes('remove'), !keeps);
  });
}

test('a volume with room has no warning, and each problem has its tenant', async () => {
  const { service, apply, found, clock } = setUp();
  apply(putTenant('red'));
  apply(putVolume({ id: 'v2', tenant: 'red' }));
  found.usedShare = 0.89;
  await clock.block(TICK_MS);
  assert.deepEqual(service.health.problems(), []);
  found.problem = 'broken';
  await clock.block(CHECK_MS);
  assert.deepEqual(
    service.health.problems().map(({ subject }) => subject.tenant),
    ['default', 'red'],
  );
  assert.match(textOf(service.health.problems()) ?? '', /restore data --force --tenant red/);
});

test('a mark is committed only when it rises, and growing does not lower it', async () => {
  const { service, stateStore, found, clock } = setUp();
  found.mark = 5;
  await clock.block(TICK_MS);
  const { changes } = stateStore;
  await clock.block(CHECK_MS);
  assert.equal(stateStore.changes, changes);
  await service.grow(aVolume({ mark: 1 }), 2 ** 25);
  assert.equal(stateStore.volumes.named(aVolume())?.mark, 5);
});

test('a node is checked at intervals, at once after its restart, and not while it is silent', async () => {
  const { hosts, checks, clock, silent, service } = setUp();
  await clock.block(TICK_MS);
  await clock.block(TICK_MS);
  assert.equal(checks.length, 1);
  Object.assign(hosts[0] ?? {}, { startedAtMs: 99 });
  await clock.block(TICK_MS);
  assert.equal(checks.length, 2);
  await clock.block(CHECK_MS);
  assert.equal(checks.length, 3);
  silent.add(NODE_A);
  await clock.block(CHECK_MS);
  assert.equal(checks.length, 3);
  service.stop();
  assert.deepEqual(clock.pending(), []);
});

test('accepting ends the warning, but fails while the node is away', async () => {
  const cluster = setUp();
  const { service, found } = cluster;
  found.wentBack = true;
  assert.equal(codeOf(await service.accept(aVolume())), 'OK');
  assert.deepEqual(service.health.problems(), []);
  assert.equal(codeOf(await service.accept(aVolume({ name: 'other' }))), 'NOT_FOUND');
  silence(cluster);
  assert.equal(codeOf(await service.accept(aVolume())), 'CONFLICT');
});

test('a volume in use keeps its files if a recovered log ends during its creation', async () => {
  const { apply, found, clock, rows, steps, service, silent } = volumeCluster();
  service.start();
  apply(putVolume({ state: 'creating' }));
  found.mark = 5;
  silent.add(NODE_A);
  await clock.block(SWEEP_MS);
  assert.deepEqual(rows(), ['data a 16 creating'], 'until its node has reported');
  silent.clear();
  await clock.block(SWEEP_MS);
  assert.deepEqual(rows(), []);
  assert.deepEqual(steps, []);
});

test('a mark that arrives late does not lower a newer one', () => {
  const { apply, stateStore } = setUp();
  for (const mark of [5, 3]) apply({ type: 'volume-marks', marks: [{ id: 'v1', mark }] });
  assert.equal(stateStore.volumes.named(aVolume())?.mark, 5);
});

test("a node's report about another node's volume is ignored", async () => {
  const { apply, found, service, stateStore } = setUp();
  apply(putVolume({ id: 'v2', name: 'other', node: NODE_B }));
  Object.assign(found, { id: 'v2', mark: 5, problem: 'broken' });
  await service.health.check(NODE_A, [aVolume()]);
  assert.equal(stateStore.volumes.get({ id: 'v2' })?.mark, undefined);
  assert.deepEqual(service.health.problems(), []);
});
