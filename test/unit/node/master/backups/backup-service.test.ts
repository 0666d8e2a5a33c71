import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TICK_MS } from '../../../../../node/master/backups/backup-service.ts';
import { joinProblems, SUSPECT } from '../../../../../node/master/backups/plan.ts';
import { PlanStore } from '../../../../../node/master/backups/plan-store.ts';
import { copyLimitMs } from '../../../../../node/master/backups/save-set.ts';
import { MAX_UNCHECKED } from '../../../../../node/master/backups/upkeep.ts';
import { conflict, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { aPlan } from '../../../../support/builders/backups.ts';
import { unexpected } from '../../../../support/builders/calls.ts';
import { aVolume, mounting, putVolume } from '../../../../support/builders/volumes.ts';
import { TASK } from '../../cluster/state/fixtures.ts';
import { codeOf, problemOf } from '../volumes/fixture.ts';
import { backupCluster } from './fixture.ts';

const failing = (message: string) => () => Promise.reject(new Error(message));

test('setting up creates the repository, and saves the state, then the volumes, then the keys', async () => {
  const { setUp, addVolume, repository, plan, backups, connections, world, open } = backupCluster();
  addVolume();
  assert.equal(backups.state, 'off');
  assert.equal(codeOf(backups.plan()), 'NOT_FOUND');
  assert.equal(codeOf(await setUp()), 'OK');
  assert.deepEqual(
    repository.snapshots.map(({ file, content }) => `${file}: ${content}`),
    ['cluster.backup: state', 'default_data.tar: data v1', 'set: data\n', 'cluster-key: '],
  );
  assert.deepEqual(connections.at(0), { password: 'hunter2', isBackground: false });
  assert.deepEqual(connections.at(-1), { password: 'hunter2', isBackground: true });
  assert.ok(repository.calls.indexOf('unlock') < repository.calls.indexOf('saveStream'));
  assert.ok(repository.calls.includes('unlock') && plan().complete !== null);
  assert.doesNotMatch(JSON.stringify(plan()), /hunter2/);
  assert.deepEqual(
    { state: backups.state, warning: backups.healthWarning, openStates: world.openStates, jobs: open.size },
    { state: 'waiting', warning: null, openStates: 0, jobs: 0 },
  );
});

test('bad settings are refused, and leave no plan', async () => {
  const { setUp, repository, stateStore } = backupCluster();
  assert.equal(codeOf(await setUp({ cron: 'nightly' })), 'BAD_REQUEST');
  assert.equal(codeOf(await setUp({ address: 's3:https://a/b' })), 'BAD_REQUEST');
  assert.equal(codeOf(await setUp({ address: '/data' })), 'UNPROCESSABLE');
  assert.deepEqual(repository.calls, []);
  repository.before.id = failing('wrong password');
  assert.match(problemOf(await setUp()), /wrong password/);
  assert.deepEqual(repository.calls, ['id']);
  assert.equal(stateStore.backupPlan, null);
});

test('a backup runs when it is due, one at a time, and not while backups are off', async () => {
  const { setUp, backups, clock, plan, idle, repository, backUp } = backupCluster();
  const count = () => repository.calls.filter((each) => each === 'saveFile').length;
  await setUp();
  backups.start();
  clock.advance((plan().dueAtMs ?? 0) - clock.nowMs() - 1);
  await idle();
  assert.equal(count(), 1);
  const held = Promise.withResolvers<void>();
  repository.before.saveFile = () => held.promise;
  for (let tick = 0; tick < 3; tick++) await idle().then(() => clock.advance(TICK_MS));
  assert.deepEqual({ count: count(), state: backups.state }, { count: 2, state: 'running' });
  await backups.turnOff();
  held.resolve();
  await idle();
  assert.deepEqual({ due: plan().dueAtMs, state: backups.state }, { due: null, state: 'off' });
  await backUp();
  assert.equal(count(), 3, 'on request');
});

test('the next master repeats a backup that its predecessor did not finish', async () => {
  const { setUp, backups, newMaster, repository, plan, clock, idle } = backupCluster();
  repository.before.saveFile = () => {
    backups.stop();
    throw new Error('stopped');
  };
  await setUp();
  assert.partialDeepStrictEqual(plan(), { complete: null, problem: null });
  delete repository.before.saveFile;
  newMaster().start();
  clock.advance(TICK_MS);
  await idle();
  assert.notEqual(plan().complete, null);
});

test('a volume that cannot be read leaves the backup incomplete, but the others are saved', async () => {
  const { setUp, addVolume, replies, repository, backups, backUp, plan } = backupCluster();
  addVolume();
  addVolume({ id: 'v2', name: 'other' });
  const { read } = replies;
  replies.read = (request) => (request.volume.name === 'data' ? null : (read?.(request) ?? null));
  await setUp();
  assert.match(backups.problem ?? '', /the volume data was not saved/);
  assert.equal(plan().complete, null);
  const [saved] = (await repository.catalog()).backups;
  assert.deepEqual(
    saved?.volumes.map(({ name }) => name),
    ['other'],
  );
  replies.read = read ?? assert.fail();
  await backUp();
  assert.equal(backups.problem, null);
});

test('a volume that is deleted during the backup is no gap, but lost code is one', async () => {
  const { setUp, addVolume, replies, apply, stateStore, plan, world, backUp, backups } = backupCluster();
  addVolume();
  addVolume({ id: 'v2', name: 'other' });
  replies.snapshot = () => {
    for (const volume of stateStore.volumes.ready())
      apply({ type: 'volume-put', volume: { ...volume, state: 'deleted' }, from: 'ready' });
    return null;
  };
  world.missing.add('an output');
  await setUp();
  assert.equal(backups.problem, null);
  world.missing.add(TASK.sha256);
  await backUp();
  assert.match(plan().problem ?? '', /no node has the code of/);
});

test('a node that copies for too long is given up', async () => {
  const { setUp, addVolume, replies, clock, backups } = backupCluster();
  addVolume();
  replies.snapshot = () => {
    clock.advance(copyLimitMs(aVolume()) / 4);
    return { type: 'volume-busy' };
  };
  await setUp();
  assert.match(backups.problem ?? '', /took too long/);
});

test('a master that finds another repository, or none, creates none and writes nothing', async () => {
  for (const id of [null, 'other']) {
    const { setUp, repository, backUp, plan } = backupCluster();
    await setUp();
    repository.repositoryId = id;
    repository.calls.length = 0;
    await backUp();
    assert.match(plan().problem ?? '', /on every voter/);
    assert.deepEqual(repository.calls, ['id']);
  }
});

test('old backups are removed, unless the repository is damaged or in use', async () => {
  const { setUp, repository, backUp, plan, clock } = backupCluster();
  const kept = async () => (await repository.catalog()).backups.length;
  await setUp();
  for (let count = 0; count < 3; count++) await backUp();
  assert.equal(await kept(), 4);
  clock.advance(3_600_000);
  repository.before.check = failing('pack is missing');
  await backUp();
  assert.match(plan().problem ?? '', /may be damaged.*pack is missing/);
  repository.before.check = failing('repository is already locked by PID 5');
  await backUp();
  assert.deepEqual({ problem: plan().problem, kept: await kept() }, { problem: SUSPECT, kept: 6 });
  delete repository.before.check;
  await backUp();
  assert.equal(await kept(), 3);
  repository.before.remove = failing('access denied');
  await backUp();
  assert.match(plan().problem ?? '', /cannot be removed/);
});

test('a restored cluster takes over the repository only when told to, and the original then notices', async () => {
  const { setUp, backups, backUp, world, plans, plan, clock, repository } = backupCluster();
  await setUp();
  const original = plan();
  world.clusterId = 'restored';
  await plans.change((each) => ({ ...each, dueAtMs: 0 }));
  backups.start();
  repository.calls.length = 0;
  clock.advance(TICK_MS);
  assert.equal(codeOf(await backUp()), 'CONFLICT');
  assert.deepEqual({ state: backups.state, calls: repository.calls }, { state: 'paused', calls: [] });
  await setUp();
  assert.partialDeepStrictEqual(plan(), { clusterId: 'restored', series: 'cluster', problem: null });
  world.clusterId = 'cluster';
  await plans.change(() => original);
  await backUp();
  assert.match(plan().problem ?? '', /the cluster restored has replaced this one/);
  assert.match(problemOf(await setUp()), /stop this cluster/, 'and cannot take it back');
});

test('a restored cluster cannot take over a repository to which the original has written since', async () => {
  const { setUp, backups, backUp, world, plans, plan, clock, repository } = backupCluster();
  await setUp();
  const original = plan();
  world.clusterId = 'restored';
  await backUp();
  await plans.change((each) => each);
  const restored = plan();
  world.clusterId = 'cluster';
  await plans.change(() => original);
  await backUp();
  world.clusterId = 'restored';
  await plans.change(() => restored);
  clock.advance(1000);
  await backUp();
  assert.match(problemOf(await setUp()), /and may still run/);
  assert.equal(backups.state, 'paused');
  Object.assign(repository, { repositoryId: 'other', snapshots: [] });
  await setUp();
  assert.deepEqual([plan().clusterId, plan().pausedAtMs], ['restored', undefined]);
});

test("a new cluster cannot be set up on another's backups, nor a restore lose its repository", async () => {
  const old = backupCluster();
  await old.setUp();
  const fresh = backupCluster();
  fresh.world.clusterId = 'fresh';
  Object.assign(fresh.repository, { repositoryId: 'repository', snapshots: old.repository.snapshots });
  assert.match(problemOf(await fresh.setUp()), /fsched restore/);
  const restoring = { backup: 'b1', nodes: [] };
  await old.plans.change((plan) => ({ ...plan, restoring }));
  await old.setUp();
  assert.deepEqual(old.plan().restoring, restoring);
  old.repository.repositoryId = 'other';
  assert.match(problemOf(await old.setUp()), /still being restored/);
});

test('the state takes only the next revision of a plan, under a key that it knows', async () => {
  const { setUp, apply, plan } = backupCluster();
  const put = (changes: Parameters<typeof aPlan>[0]) =>
    apply({ type: 'backup-plan-put', plan: { ...plan(), revision: plan().revision + 1, ...changes } }).ok;
  await setUp();
  assert.equal(put({ revision: plan().revision }), false);
  assert.equal(
    put({ secrets: [{ name: 'password', size: 1, sealed: { keyId: 'f'.repeat(32), box: '' } }] }),
    false,
  );
  apply({ type: 'cluster-key-put', id: 'e'.repeat(32), removals: 0 });
  assert.equal(put({}), true, 'before the secrets are sealed again');
});

test('only the first problems are named', () => {
  assert.equal(joinProblems(['a', 'b', 'c']), 'a; b; c');
  assert.equal(joinProblems(['a', 'b', 'c', 'd', 'e']), 'a; b; c; and 2 more');
});

test('a backup whose state has failed removes nothing, and does not count as one of the last three', async () => {
  const { setUp, addVolume, world, repository, backUp, clock } = backupCluster();
  const kept = async () => (await repository.catalog()).backups.map(({ id }) => id).join(' ');
  addVolume();
  await setUp();
  for (let count = 0; count < 3; count++) await backUp();
  world.missing.add(TASK.sha256);
  for (let count = 0; count < 3; count++) await backUp();
  clock.advance(3_600_000);
  await backUp();
  assert.equal(await kept(), 'b8 b7 b6 b5 b4 b3 b2 b1');
  world.missing.clear();
  await backUp();
  assert.equal(await kept(), 'b9 b8 b4 b3');
});

test('a backup is complete only if all of it can be read back, even while the repository cannot be checked', async () => {
  const { setUp, addVolume, repository, backUp, plan, clock } = backupCluster();
  addVolume();
  await setUp();
  assert.deepEqual(repository.verified, ['cluster.backup', 'default_data.tar', 'cluster-key']);
  const { complete } = plan();
  repository.before.check = failing('repository is already locked');
  repository.damaged.add('default_data.tar');
  repository.calls.length = 0;
  clock.advance(3_600_000);
  await backUp();
  assert.match(plan().problem ?? '', /cannot be read back: the repository is damaged.*another one/);
  assert.partialDeepStrictEqual(plan(), { complete, isSuspect: true });
  assert.ok(!repository.calls.includes('remove'));
  assert.deepEqual(
    (await repository.catalog()).backups.map(({ isComplete }) => isComplete),
    [false, true],
  );
});

test('a backup whose keys cannot be read back fails', async () => {
  const { setUp, repository, plan } = backupCluster();
  repository.damaged.add('cluster-key');
  await setUp();
  assert.match(plan().problem ?? '', /cannot be read back/);
});

test('an outage during the reading fails the backup, but casts no doubt on the repository', async () => {
  const { setUp, repository, plan } = backupCluster();
  repository.before.verify = failing('connection refused');
  await setUp();
  assert.partialDeepStrictEqual(plan(), {
    problem: 'it cannot be read back: connection refused',
    isSuspect: false,
  });
});

test('a retention that is raised during a backup applies to it', async () => {
  const { setUp, repository, backUp, plans, clock } = backupCluster();
  await setUp();
  for (let count = 0; count < 3; count++) await backUp();
  clock.advance(3_600_000);
  repository.before.check = () => plans.change((plan) => ({ ...plan, keepSeconds: 86_400 }));
  await backUp();
  assert.equal((await repository.catalog()).backups.length, 5);
});

test("another repository does not inherit the first one's complete backup", async () => {
  const { setUp, repository, plan } = backupCluster();
  await setUp();
  repository.before.saveFile = failing('access denied');
  await setUp();
  assert.notEqual(plan().complete, null);
  repository.repositoryId = 'other';
  await setUp();
  assert.equal(plan().complete, null);
});

test('a volume that is replaced before its turn is saved, and one replaced during its copy is a gap', async () => {
  const { setUp, addVolume, apply, replies, backups } = backupCluster();
  const replace = (id: string, name: string) => {
    apply(putVolume({ id: `${id}-new`, name, state: 'creating' }));
    apply({ ...putVolume({ id: `${id}-new`, name }, 'creating'), replaces: id });
  };
  addVolume();
  addVolume({ id: 'v2', name: 'other' });
  const { snapshot } = replies;
  const copied: string[] = [];
  replies.snapshot = (request) => {
    if (copied.push(request.volume.id) > 1) return snapshot?.(request) ?? null;
    replace('v1', 'data');
    replace('v2', 'other');
    return null;
  };
  await setUp();
  assert.deepEqual(copied, ['v1', 'v2-new']);
  assert.match(backups.problem ?? '', /^the volume data was not saved/);
});

test('a change that the state refuses is made again from the newer plan, or else fails', async () => {
  const { setUp, stateStore, plan, apply } = backupCluster();
  await setUp();
  const changeAgainst = (rivals: number) =>
    new PlanStore({
      stateStore,
      secretService: { open: unexpected },
      connectRepository: unexpected,
      async propose(command) {
        const rival = { ...plan(), keepSeconds: 7200, revision: plan().revision + 1 };
        if (rivals-- > 0) apply({ type: 'backup-plan-put', plan: rival });
        return succeed(apply(command));
      },
    }).change((old) => ({ ...old, failures: old.failures + 1 }));
  assert.equal(codeOf(await changeAgainst(1)), 'OK');
  assert.partialDeepStrictEqual(plan(), { keepSeconds: 7200, failures: 1 });
  assert.equal(codeOf(await changeAgainst(2)), 'UNAVAILABLE');
});

test('a set is incomplete if its function is deployed during the backup', async () => {
  for (const staged of [undefined, true] as const) {
    const { setUp, addVolume, repository, apply, backups, backUp } = backupCluster();
    addVolume();
    repository.before.saveStream = () => {
      delete repository.before.saveStream;
      assert.ok(apply({ type: 'task-create', task: mounting({ id: 'new', ...(staged && { staged }) }) }).ok);
    };
    await setUp();
    assert.match(backups.problem ?? '', /deployed during the backup/);
    await backUp();
    assert.equal(backups.problem === null, !staged);
  }
});

test('a volume that went back in time is not saved over its newer copy', async (t) => {
  const { setUp, addVolume, service, backups, steps } = backupCluster();
  addVolume();
  t.mock.method(service, 'view', async () => ({ status: 'went-back' }));
  await setUp();
  assert.match(backups.problem ?? '', /went back in time/);
  assert.deepEqual(steps, []);
});

test('a repository that can never be checked becomes a problem', async () => {
  const { setUp, repository, plan, backUp } = backupCluster();
  repository.before.check = failing('repository is already locked');
  await setUp();
  for (let count = 2; count < MAX_UNCHECKED; count++) await backUp();
  assert.equal(plan().problem, null);
  await backUp();
  assert.match(plan().problem ?? '', /neither checked nor pruned/);
  delete repository.before.check;
  await backUp();
  assert.equal(plan().problem, null);
});

test('the stored failure of a volume has no remedy, which could replace newer files later', async () => {
  for (const step of ['snapshot', 'read'] as const) {
    const { setUp, addVolume, replies, backups } = backupCluster();
    addVolume();
    replies[step] = () => null;
    await setUp();
    assert.equal(
      backups.problem,
      'the volume data was not saved (its node a did not respond), so it has no complete backup',
    );
  }
});

test('each check reads another part of the data, and all of it after a failure', async () => {
  const { setUp, repository, backUp } = backupCluster();
  await setUp();
  repository.before.check = failing('damaged');
  await backUp();
  delete repository.before.check;
  await backUp();
  assert.deepEqual(repository.turns, [1, 2, 'all']);
});

test("a volume's own health says that the last backup lacks it", async () => {
  const { setUp, addVolume, refuse, replies, service, backUp, backups } = backupCluster();
  const warning = async () => (await service.view(aVolume())).warning;
  const { snapshot = assert.fail() } = replies;
  addVolume();
  refuse('snapshot');
  await setUp();
  assert.match((await warning()) ?? '', /was not saved.*broken/);
  replies.snapshot = snapshot;
  await backUp();
  assert.equal(await warning(), null);
  refuse('snapshot');
  await backUp();
  await backups.turnOff();
  assert.equal(await warning(), null);
});

test("a deploy that mounts another volume, or another tenant's namesake, does not fail a backup", async () => {
  const { setUp, addVolume, repository, apply, backups } = backupCluster();
  addVolume({ name: 'other' });
  addVolume({ id: 'v2', tenant: 'acme' });
  repository.before.saveStream = () => {
    delete repository.before.saveStream;
    assert.ok(apply({ type: 'task-create', task: mounting({ id: 'new' }) }).ok);
  };
  await setUp();
  assert.equal(backups.problem, null);
});

test('a password that cannot be decrypted opens no repository, and the error has the remedy', async (t) => {
  const { setUp, plans, secretService, connections } = backupCluster();
  await setUp();
  connections.length = 0;
  t.mock.method(secretService, 'open', () => conflict('no such key'));
  assert.match(
    JSON.stringify(plans.connect({ isBackground: false, signal: t.signal })),
    /\(no such key\): set them up again/,
  );
  assert.deepEqual(connections, []);
});

test("a node's own reason for not copying a volume is reported", async (t) => {
  const { setUp, addVolume, service, backups } = backupCluster();
  addVolume();
  t.mock.method(service, 'open', () => ({
    ask: async () => conflict('the disk is full'),
    [Symbol.dispose]() {},
  }));
  await setUp();
  assert.match(backups.problem ?? '', /the volume data was not saved \(the disk is full\)/);
});
