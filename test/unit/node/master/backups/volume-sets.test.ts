/** What one function's volume does to the backups of the others. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import {
  chooseBackup,
  fittingCopies,
  isCurrent,
  volumeKeyOf,
} from '../../../../../node/cluster/recovery/repository/catalog.ts';
import { TICK_MS } from '../../../../../node/master/backups/backup-service.ts';
import {
  MAX_SETS_PER_TENANT,
  SET_OVERDUE_MS,
  SET_TURN_MS,
  SETS_WAIT_MS,
} from '../../../../../node/master/backups/volume-sets.ts';
import { conflict } from '../../../../../protocols/schema/outcome.ts';
import { VOLUME_BYTES, type Volume } from '../../../../../protocols/schema/volume.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { backupCluster } from './fixture.ts';

const KEEP_MS = 3_600_000;

/** The volume `bad` of the tenant `acme` comes before `good`. Both have a complete backup, `b1`. */
async function setUp(t: TestContext, level?: number) {
  const cluster = backupCluster(level);
  const { addVolume, apply, service, repository, clock, idle } = cluster;
  const add = (name: string, tenant = 'default') =>
    addVolume({ id: name, name, tenant, sizeBytes: VOLUME_BYTES.most });
  apply(putTenant('acme'));
  add('bad', 'acme');
  add('good');
  /** By step and volume name. A node responds once the promise has resolved, and refuses with its text. */
  const delays = new Map<string, Promise<string | null>>();
  const copying: string[] = [];
  const open = service.open.bind(service);
  t.mock.method(service, 'open', (volume: Volume, signal?: AbortSignal) => {
    const job = open(volume, signal);
    const ask = job.ask.bind(job);
    job.ask = async (step, other) => {
      if (step.type === 'snapshot') copying.push(volume.name);
      const refusal = await delays.get(`${step.type} ${volume.name}`);
      return refusal ? conflict(refusal) : ask(step, other);
    };
    return job;
  });
  await cluster.setUp({ cron: '0 0 1 7 *' });
  copying.length = 0;
  const pass = (ms: number): Promise<void> => {
    clock.advance(ms);
    return idle();
  };
  return {
    ...cluster,
    add,
    copying,
    pass,
    fail: (name: string, cause: string) => delays.set(`snapshot ${name}`, Promise.resolve(cause)),
    /** Returns the function that lets the step go on. */
    hold(key: string) {
      const held = Promise.withResolvers<null>();
      delays.set(key, held.promise);
      return (): Promise<void> => {
        held.resolve(null);
        return idle();
      };
    },
    delays,
    /** Makes a backup that does not get all of its sets in time. */
    async backUpSlowly() {
      await cluster.backUp();
      await pass(SET_TURN_MS);
      await pass(SETS_WAIT_MS);
    },
    contents: async () =>
      (await repository.catalog()).backups.map(({ id, state, volumes }) =>
        [id, ...(state ? ['state'] : []), ...volumes.map(({ name }) => name)].join(' '),
      ),
    problems: () =>
      service.health.problems().map(({ code, subject }) => `${code} ${subject.tenant}/${subject.name}`),
  };
}

test('a volume that keeps failing retains only its own last copy, for as long as it exists', async (t) => {
  const { fail, backUp, pass, contents, apply, stateStore, repository } = await setUp(t);
  fail('bad', 'a path is too long');
  for (let count = 0; count < 4; count++) await pass(KEEP_MS).then(() => backUp());
  assert.deepEqual(await contents(), ['b5 state good', 'b4 state good', 'b3 state good', 'b1 bad']);
  const volume = stateStore.volumes.get({ id: 'bad' }) ?? assert.fail();
  apply({ type: 'volume-put', volume: { ...volume, state: 'deleted' }, from: 'ready' });
  await backUp();
  assert.deepEqual(await contents(), ['b6 state good', 'b5 state good', 'b4 state good']);
  assert.deepEqual((await repository.catalog()).unfinished, []);
});

test("the failure is the tenant's problem, with its cause, and leaves the cluster's warning free", async (t) => {
  const { fail, delays, backUp, problems, backups, plan, stateStore, clock } = await setUp(t);
  const { complete } = plan();
  const savedAtMs = clock.nowMs();
  fail('bad', 'a path is too long');
  await backUp();
  assert.deepEqual(problems(), ['volume-at-risk acme/bad']);
  assert.deepEqual(stateStore.volumes.get({ id: 'bad' })?.unsaved, {
    cause: 'was not saved (a path is too long)',
    savedAtMs,
  });
  assert.equal(backups.healthWarning, null);
  assert.match(backups.problem ?? '', /bad of acme/);
  assert.partialDeepStrictEqual(plan(), { complete, failures: 1 });
  delays.clear();
  await backUp();
  assert.deepEqual({ problems: problems(), problem: backups.problem }, { problems: [], problem: null });
});

test('until all nodes are upgraded, the operator is told in its place', async (t) => {
  const { fail, backUp, backups, contents } = await setUp(t, 11);
  fail('bad', 'a path is too long');
  await backUp();
  assert.match(backups.healthWarning ?? '', /bad of acme.*a path is too long/);
  assert.equal((await contents())[0], 'b2 state good');
});

test('a tenant is not shown the errors of the repository', async (t) => {
  const { repository, backUp, backups, stateStore } = await setUp(t);
  let calls = 0;
  repository.before.saveStream = () => assert.ok(++calls !== 2, 'no space in /backups');
  await backUp();
  assert.match(backups.healthWarning ?? '', /no space in \/backups/);
  assert.match(stateStore.volumes.get({ id: 'bad' })?.unsaved?.cause ?? '', /^was not saved \([^/]*\)$/);
});

test('sets count only once the keys of their backup are written', async (t) => {
  const { fail, delays, backUp, repository, problems } = await setUp(t);
  fail('bad', 'a path is too long');
  await backUp();
  delays.clear();
  repository.before.saveFile = () => assert.fail('access denied');
  await backUp();
  assert.deepEqual(problems(), ['volume-at-risk acme/bad']);
});

test('a master that fails during a slow copy leaves the state and the other copies to a restore', async (t) => {
  const { hold, backUp, pass, backups, repository, stateStore } = await setUp(t);
  hold('snapshot bad');
  await backUp();
  await pass(SET_TURN_MS);
  backups.stop();
  const { backups: saved } = await repository.catalog();
  const chosen = chooseBackup(saved) ?? assert.fail();
  const copies = stateStore.volumes
    .ready()
    .flatMap((volume) => fittingCopies(saved, [volumeKeyOf(volume, stateStore.tenants)]));
  assert.partialDeepStrictEqual(chosen, { id: 'b2', isStateComplete: true, isComplete: false });
  assert.deepEqual(Object.fromEntries(copies.map((copy) => [copy.name, isCurrent(copy, chosen)])), {
    bad: false,
    good: true,
  });
});

test('a backup still waits for the sets that follow its keys, and is then complete', async (t) => {
  const { hold, backUp, pass, backups, repository, plan, clock } = await setUp(t);
  const release = hold('snapshot bad');
  await backUp();
  await pass(SET_TURN_MS);
  assert.deepEqual({ state: backups.state, problem: backups.problem }, { state: 'running', problem: null });
  await release();
  assert.partialDeepStrictEqual((await repository.catalog()).backups[0], { id: 'b2', isComplete: true });
  assert.equal(plan().complete?.endedAtMs, clock.nowMs());
});

test('until all nodes are upgraded, the keys wait for the sets, because release 0.7.1 reads only their verdict', async (t) => {
  const { hold, backUp, pass, repository } = await setUp(t, 11);
  const release = hold('snapshot bad');
  await backUp();
  await pass(SET_TURN_MS);
  await release();
  const { backups } = await repository.catalog();
  assert.equal(backups[0]?.id, 'b2');
  assert.ok(
    repository.snapshots.find(({ id }) => id === backups[0]?.keys)?.tags?.includes('isComplete=true'),
  );
});

for (const step of ['usage', 'snapshot'])
  test(`a node that hangs in the step ${step} delays neither other volumes nor later backups and their pruning`, async (t) => {
    const { hold, backUp, pass, copying, contents, problems, backups, delays } = await setUp(t);
    const release = hold(`${step} bad`);
    await backUp();
    await pass(SET_TURN_MS);
    assert.ok(copying.includes('good'));
    await pass(SETS_WAIT_MS);
    assert.deepEqual(await contents(), ['b2 state good', 'b1 state bad good']);
    assert.match(backups.problem ?? '', /bad of acme is still being copied/);
    assert.deepEqual(problems(), []);
    await pass(SET_OVERDUE_MS);
    for (let count = 0; count < 3; count++) await backUp();
    assert.deepEqual(await contents(), ['b5 state good', 'b4 state good', 'b3 state good', 'b2', 'b1 bad']);
    assert.deepEqual(problems(), ['volume-at-risk acme/bad']);
    await release();
    delays.clear();
    assert.equal((await contents())[3], 'b2 bad');
    assert.deepEqual(problems(), []);
  });

test('a slow transfer completes its backup afterwards, and pruning follows it', async (t) => {
  const { hold, backUpSlowly, repository, backups, pass, plan } = await setUp(t);
  const before = plan().complete;
  const release = hold('read bad');
  repository.calls.length = 0;
  await backUpSlowly();
  assert.partialDeepStrictEqual(plan(), { complete: before, failures: 0, problem: null });
  backups.start();
  await pass(TICK_MS);
  assert.ok(!repository.calls.includes('check'));
  await release();
  await pass(TICK_MS);
  assert.ok(repository.calls.includes('remove'));
  assert.equal((await repository.catalog()).backups[0]?.isComplete, true);
  assert.ok(Number(plan().complete?.startedAtMs) > Number(before?.startedAtMs));
});

test('a backup does not count a copy that an earlier one began', async (t) => {
  const { hold, backUpSlowly, backUp, backups } = await setUp(t);
  const releaseBad = hold('snapshot bad');
  await backUpSlowly();
  const releaseGood = hold('snapshot good');
  await backUp();
  await releaseBad();
  await releaseGood();
  assert.match(backups.problem ?? '', /bad of acme was not saved.*earlier backup/);
});

test("a tenant's many slow volumes take only its own slots", async (t) => {
  const { add, hold, backUp, pass, copying } = await setUp(t);
  hold('snapshot bad');
  for (let at = 0; at < 10; at++) {
    add(`bad${at}`, 'acme');
    hold(`snapshot bad${at}`);
  }
  add('last');
  await backUp();
  for (let turn = 0; turn < 10; turn++) await pass(SET_TURN_MS);
  assert.deepEqual(copying.slice(0, 4), ['bad', 'good', 'bad0', 'last']);
  assert.equal(copying.length, MAX_SETS_PER_TENANT + 2);
});

test("a volume waits for the disk space that a slow one's copy takes", async (t) => {
  const { hold, fail, delays, backUp, pass, contents } = await setUp(t);
  const release = hold('snapshot bad');
  fail('good', 'that needs 2 GiB, but the disk has 1 GiB to spare');
  await backUp();
  await pass(SET_TURN_MS);
  delays.clear();
  await release();
  assert.equal((await contents())[0], 'b2 state bad good');
});

test('the next master saves what its predecessor was still copying', async (t) => {
  const { hold, backUpSlowly, backups, newMaster, delays, pass, contents } = await setUp(t);
  hold('snapshot bad');
  await backUpSlowly();
  backups.stop();
  delays.clear();
  newMaster().start();
  await pass(TICK_MS);
  assert.equal((await contents())[0], 'b3 state bad good');
});

test('a copy for the previous repository does not stand in for one in the next', async (t) => {
  const cluster = await setUp(t);
  const { hold, backUpSlowly, repository, delays, contents } = cluster;
  const release = hold('snapshot bad');
  await backUpSlowly();
  delays.clear();
  Object.assign(repository, { repositoryId: 'other', snapshots: [] });
  await cluster.setUp();
  await release();
  assert.deepEqual(await contents(), ['b3 state bad good']);
  assert.equal(cluster.backups.problem, null);
});

test('a backup that went without a function is not complete when its own slow copies end', async (t) => {
  const { hold, backUpSlowly, contents, plan } = await setUp(t);
  const { complete } = plan();
  hold('snapshot bad');
  await backUpSlowly();
  const releaseGood = hold('snapshot good');
  await backUpSlowly();
  await releaseGood();
  assert.equal((await contents())[0], 'b3 state good');
  assert.deepEqual(plan().complete, complete);
});
