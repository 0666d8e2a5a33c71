/** Tests that nothing of a deleted tenant reaches a later tenant with its name. */
import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { EventLog } from '../../../../node/api/service/events/event-log.ts';
import { systemRandom } from '../../../../node/base/os/adapters.ts';
import { decodeRows } from '../../../../node/cluster/state/snapshot.ts';
import { TenantService } from '../../../../node/master/access/tenant-service.ts';
import { FileService } from '../../../../node/master/files/file-service.ts';
import { DeployJobs } from '../../../../node/master/functions/deploy-jobs.ts';
import { TaskService } from '../../../../node/master/functions/task-service.ts';
import type { Command } from '../../../../protocols/schema/command.ts';
import { type Answer, succeed } from '../../../../protocols/schema/outcome.ts';
import { NO_LIMITS } from '../../../../protocols/schema/tenant.ts';
import { peerId } from '../../../support/builders/entities.ts';
import { finish, TASK } from '../cluster/state/fixtures.ts';
import { setUp as withArchive } from '../cluster/store/history/rig.ts';
import { setUp as withDeploys } from './functions/deploy-fixture.ts';

const PLAIN = { weight: 1, limits: NO_LIMITS };
const BLOB = { sha256: 'f'.repeat(64), size: 1 };
const HISTORY = ['expired-runs', 'pinned-run', 'run', 'segment'];
const codeOf = (answer: Answer<unknown>) => (answer.ok ? 'OK' : answer.error.code);

function setUp(level: number) {
  const rig = withArchive();
  const { stateStore, apply, clock, end, tick } = rig;
  const raise = (to: number) => apply({ type: 'feature-level', level: to, members: [] });
  raise(level);
  const common = {
    ...rig,
    statusCache: new Map(),
    propose: async (command: Command) => succeed(apply(command)),
  };
  const scheduler = { usageOf: () => ({ running: 0, ways: 0, queued: 0, wayMsToday: 0 }) };
  const service = new TenantService({ ...common, scheduler });
  const put = async (name: string) => codeOf(await service.put(name, PLAIN));
  const remove = async (name: string) => codeOf(await service.delete(name));
  return {
    ...common,
    raise,
    put,
    remove,
    async recreate(name: string) {
      clock.advance(1);
      assert.deepEqual([await remove(name), await put(name)], ['OK', 'OK']);
    },
    /** Creates tenants that have each kind of row in `HISTORY`. */
    async fill(...tenants: string[]) {
      rig.options.keepRuns = 1;
      for (const [at, tenant] of tenants.entries()) {
        await put(tenant);
        for (const id of ['expired', 'archived']) end(`${id}${at}`, { tenant });
      }
      await tick();
      for (const [at, tenant] of tenants.entries()) {
        apply({ type: 'run-pin', run: (await rig.history.run(`archived${at}`)) ?? assert.fail() });
        end(`recent${at}`, { tenant, idempotencyKey: tenant });
      }
    },
    /** The types of the rows, in any table, that belong to the tenant. */
    rowsOf: (tenant: string) =>
      [...stateStore.snapshot()]
        .flatMap(decodeRows)
        .flatMap((row) => (JSON.stringify(row).includes(`"tenant":"${tenant}"`) ? row.type : []))
        .sort(),
  };
}

test("reusing a name removes that tenant's history and no other, and the default tenant keeps its own", async () => {
  const { fill, put, remove, recreate, rowsOf, stateStore, apply } = setUp(6);
  const others = ['red', 'red.ab', 'default'];
  await fill(...others, 'red.a');
  apply({ type: 'task-delete', taskId: TASK.id });
  const { runs } = stateStore.versions();
  assert.deepEqual([await remove('red.a'), await put('red')], ['OK', 'OK']);
  assert.deepEqual(rowsOf('red.a'), HISTORY);
  assert.equal(await put('red.a'), 'OK');
  await recreate('default');
  assert.deepEqual([rowsOf('red.a'), stateStore.runWithKey('red.a')], [[], undefined]);
  assert.deepEqual(others.map(rowsOf), [HISTORY, HISTORY, HISTORY]);
  assert.deepEqual([stateStore.versions().runs, stateStore.tenants.account('red.ab')?.runs], [runs + 1, 3]);
});

test('a name with leftovers of an older release is emptied on reuse', async () => {
  const { fill, put, remove, raise, rowsOf, apply, stateStore } = setUp(2);
  await fill('red', 'red.a', 'blue');
  for (const name of ['red.a', 'red']) await remove(name);
  apply({ type: 'file-put', file: { ...BLOB, tenant: 'red', uploadedAtMs: 1 } });
  apply({ type: 'call-usage', usage: [{ tenant: 'red', calls: 1, callMs: 1 }], atMs: 1 });
  raise(6);
  assert.deepEqual(rowsOf('red.a'), HISTORY);
  assert.equal(await put('red'), 'OK');
  assert.deepEqual(['red', 'red.a', 'blue'].map(rowsOf), [[], [], HISTORY]);
  assert.equal(stateStore.tenants.account('red'), undefined);
});

test('a name is not emptied while it has a task, or while a run depends on its runs', async () => {
  for (const parent of ['recent0', 'archived0']) {
    const { fill, put, remove, start, apply } = setUp(6);
    await fill('red');
    start('child', { after: { runId: parent, succeeded: true } });
    assert.deepEqual([await remove('red'), await put('red')], ['OK', 'CONFLICT']);
    apply(finish('child'));
    assert.deepEqual([await put('red'), await remove('red')], ['OK', 'OK']);
    apply({ type: 'task-create', task: { ...TASK, id: 'late', tenant: 'red' } });
    assert.equal(await put('red'), 'CONFLICT');
  }
});

test("a tenant replays no events from before its creation, except the cluster's", async () => {
  const { stateStore, apply, put, remove, recreate, end } = setUp(6);
  const log = new EventLog({}, { stateStore });
  for (const name of ['red', 'red.a']) await put(name);
  const { last } = log;
  apply({ type: 'master-begin', id: peerId('a'), term: 1, atMs: 1 });
  end('old', { tenant: 'red.a' });
  end('plain');
  await remove('red.a');
  await recreate('red');
  end('new', { tenant: 'red' });
  for (const name of ['red', 'red.b', 'default']) await put(name);
  assert.equal(await remove('red'), 'CONFLICT');
  const seenBy = (within: string | null) => {
    const { events } = log.read(last, { type: null, run: null, task: null, node: null, within });
    return [...new Set(events.map((event) => ('runId' in event ? event.runId : 'master')))].join();
  };
  assert.deepEqual(['red', 'red.a', 'default', null].map(seenBy), [
    'master,new',
    'master',
    'master,plain',
    'master,old,plain,new',
  ]);
});

test("a deployment's idempotency key ends with its tenant", async () => {
  const { stateStore, clock, put, recreate } = setUp(6);
  let count = 0;
  const jobs = new DeployJobs({ stateStore, clock, service: { deploy: async () => succeed(++count) } });
  const deploy = () => jobs.deploy({ tenant: 'red' }, 'key', null);
  await put('red');
  assert.deepEqual([await deploy(), await deploy()], [succeed(1), succeed(1)]);
  await recreate('red');
  assert.deepEqual(await deploy(), succeed(2));
});

test('an upload that outlasts its tenant stores nothing in the next one', async () => {
  const rig = setUp(6);
  await rig.put('red');
  const dependencies = {
    ...rig,
    random: systemRandom,
    replicate: async () => succeed(undefined),
    ensureBlob: async () => true,
    secretService: { seal: async () => succeed([]) },
    blobStore: {
      ingest: () => rig.recreate('red').then(() => succeed(BLOB)),
      open: async () => null,
      path: () => null,
    },
  };
  const content = Readable.from([]);
  const fields = () => ({ name: null, command: null, secrets: [], entry: null, environment: [], warm: 0 });
  const files = new FileService({ maxFileBytes: 9 }, dependencies);
  const tasks = new TaskService({ maxUploadBytes: 9 }, dependencies);
  assert.equal(codeOf(await files.upload('red', content)), 'NOT_FOUND');
  assert.equal(codeOf(await tasks.create({ tenant: 'red', fileName: 'a.sh', content, fields })), 'NOT_FOUND');
  assert.deepEqual(rig.rowsOf('red'), []);
});

test('a deployment that outlasts its tenant leaves no version and no failure in the next one', async (t) => {
  const { apply, deploy, functions, stateStore } = withDeploys(t);
  apply({ type: 'tenant-put', tenant: { name: 'red', ...PLAIN, createdAtMs: 1 } });
  const deployed = deploy('', { tenant: 'red' });
  apply({ type: 'tenant-delete', name: 'red' });
  apply({ type: 'tenant-put', tenant: { name: 'red', ...PLAIN, createdAtMs: 2 } });
  assert.equal(await deployed, 'NOT_FOUND');
  assert.deepEqual([stateStore.versionsOf('f', 'red'), functions.service.failures.list()], [[], []]);
});
