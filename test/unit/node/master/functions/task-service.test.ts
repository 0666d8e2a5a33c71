import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { keyIdOf, type Owner, seal } from '../../../../../node/base/secrets/sealing.ts';
import { StateStore } from '../../../../../node/cluster/state/state-store.ts';
import { TaskService } from '../../../../../node/master/functions/task-service.ts';
import type { UploadFields } from '../../../../../node/master/requests.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import type { Needs } from '../../../../../protocols/schema/fields.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import type { Secret } from '../../../../../protocols/schema/secret.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { storedZip } from '../../../../support/builders/archives.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';
import { memberOf, peerId } from '../../../../support/builders/entities.ts';
import { aProfile } from '../../api/rest/fixtures.ts';
import { stateWithTask } from '../../cluster/state/fixtures.ts';

const NODE = peerId('node-a');
const KEY = new Uint8Array(32);
const SECRET = { name: 'A', value: Buffer.from('s') };
const FIELDS = { name: null, command: null, secrets: [], entry: null, environment: [], warm: 0 };
/** Names a blob by its content, which is one hexadecimal digit. */
const BLOBS_BY_DIGIT = {
  ingest: async (content: AsyncIterable<Uint8Array>) => {
    const text = String((await Array.fromAsync(content))[0]);
    return succeed({ sha256: text.repeat(64), size: 1 });
  },
};

/** A service over a state with task-1. The tasks that it creates are task-2, task-3 and so on. */
function setUp(changes: object = {}, maxUploadBytes = 10) {
  const { stateStore, apply } = stateWithTask();
  let ids = 1;
  const service = new TaskService({ maxUploadBytes }, {
    stateStore,
    statusCache: new Map(),
    blobStore: { ingest: async () => succeed({ sha256: '0'.repeat(64), size: 1 }) },
    replicate: async () => succeed(undefined),
    propose: async (command: Command) => succeed(apply(command)),
    secretService: { seal: async () => succeed([]) },
    clock: { nowMs: () => 1 },
    random: { id: () => `task-${++ids}` },
    ...changes,
  } as unknown as ConstructorParameters<typeof TaskService>[1]);
  return { service, stateStore, apply };
}

test('a task that cannot be pre-warmed is refused before anything is committed', async () => {
  const proposed: Command[] = [];
  const { service } = setUp({
    stateStore: new StateStore(),
    propose: async (command: Command) => {
      proposed.push(command);
      return succeed({ ok: true });
    },
  });
  const create = async (fileName: string, changes: Partial<UploadFields>) => {
    const fields = () => ({ ...FIELDS, warm: 2, ...changes });
    const answer = await service.create({ fileName, content: Readable.from(['x']), fields });
    return answer.ok ? answer.value.warm : answer.error.message;
  };
  assert.match(String(await create('a.sh', {})), /python3 and node\b.*\bsh\b.*"warm"/);
  assert.match(String(await create('a.bin', {})), /not a task without a command/);
  assert.match(String(await create('a.py', { command: 'python3 -m x' })), /only python3 and node/);
  assert.match(String(await create('a.py', { secrets: [SECRET] })), /cannot receive secrets/);
  assert.deepEqual(proposed, []);
  assert.equal(await create('a.py', {}), 2);
  assert.equal(await create('a.py', { warm: 0 }), undefined);
  assert.equal(proposed.length, 2);
});

test("a tenant's storage quota includes its sub-tenants", async () => {
  const blobStore = { ingest: async () => succeed({ sha256: '0'.repeat(64), size: 60 }) };
  const { service, apply } = setUp({ blobStore }, 1000);
  const limits = { ...NO_LIMITS, storedBytes: 100 };
  for (const [name, own] of [
    ['a', limits],
    ['a.b', NO_LIMITS],
  ] as const)
    apply({ type: 'tenant-put', tenant: { name, weight: 1, limits: own, createdAtMs: 1 } });
  const fields = () => FIELDS;
  const create = async (tenant: string) => {
    const answer = await service.create({ fileName: 'a.sh', tenant, content: Readable.from(['x']), fields });
    return answer.ok ? answer.value.tenant : answer.error.message;
  };
  assert.equal(await create('a.b'), 'a.b');
  assert.match(String(await create('a')), /^a\b.*\b100\b.*\b60\b.*\b60\b/);
  assert.match(String(await create('nobody')), /tenant nobody/);
  assert.equal(await create('default'), undefined);
});

test('an identical upload returns the same task, and a new version of the same program keeps its profiles', async () => {
  const { service, stateStore, apply } = setUp({
    blobStore: BLOBS_BY_DIGIT,
    secretService: {
      seal: async (owner: Owner, secrets: readonly Secret[]) =>
        succeed(secrets.map((secret) => seal(KEY, owner, secret))),
    },
  });
  apply({ type: 'cluster-key-put', id: keyIdOf(KEY), removals: 0 });
  const upload = async (text: string, changes: Partial<UploadFields> = {}, fileName = 'sort.py') => {
    const fields = () => ({ ...FIELDS, ...changes });
    const answer = await service.create({ fileName, content: Readable.from([Buffer.from(text)]), fields });
    return answer.ok ? answer.value.id : answer.error.code;
  };
  apply({ type: 'profile-put', profile: { ...aProfile('task-1', 1), taskId: 'task-1' } });
  const measured = (id: string) => stateStore.profiles(id).length;
  assert.equal(await upload('a'), 'task-1');
  assert.equal(await upload('b'), 'task-2');
  assert.equal(await upload('a'), 'task-3', 'it is the newest again');
  assert.deepEqual(['task-1', 'task-2', 'task-3'].map(measured), [1, 0, 1]);
  assert.equal(await upload('a', { warm: 1 }), 'task-4');
  assert.equal(await upload('a', { warm: 1, command: 'python3 -O' }), 'task-5');
  assert.deepEqual(['task-4', 'task-5'].map(measured), [1, 0]);
  const environment = [{ name: 'TZ', value: 'UTC' }];
  for (const _ of [1, 2]) assert.equal(await upload('a', { environment }), 'task-6');
  assert.equal(measured('task-6'), 0, 'a variable can change the program');
  for (const id of ['task-7', 'task-8']) assert.equal(await upload('a', { secrets: [SECRET] }), id);
  assert.equal(await upload('a'), 'task-9', 'dropping the secrets creates a version');
  assert.equal(measured('task-9'), 1);
  assert.equal(await upload('a', { name: 'sort@2' }), 'BAD_REQUEST');
  assert.equal(await upload('a', {}, 'sort@2.py'), 'BAD_REQUEST');
});

test('the entry file of an archive selects the command, and an invalid entry is refused', async (t) => {
  const folder = directoryWith(t);
  const path = join(folder, 'archive');
  await writeFile(path, storedZip({ 'a/main.py': 'x', 'a/run': '#!/usr/bin/env ruby -w\n' }));
  const { service } = setUp({
    stateStore: new StateStore(),
    blobStore: { ingest: async () => succeed({ sha256: '0'.repeat(64), size: 1 }), path: () => path },
    propose: async () => succeed({ ok: true }),
  });
  const create = async (fileName: string, entry: string | null) => {
    const fields = () => ({ ...FIELDS, entry });
    const answer = await service.create({ fileName, content: Readable.from(['x']), fields });
    return answer.ok ? [answer.value.name, answer.value.command, answer.value.entry] : answer.error.message;
  };
  assert.deepEqual(await create('app.zip', 'a/main.py'), ['app', 'python3', 'a/main.py']);
  assert.deepEqual(await create('app.zip', 'a/run'), ['app', 'ruby -w', 'a/run']);
  assert.deepEqual(await create('app.zip', null), ['app', null, undefined], 'it stays packed');
  assert.match(String(await create('app.zip', 'main.py')), /main\.py.*archive/);
  assert.match(String(await create('app.py', 'main.py')), /"entry".*app\.py/);
});

test("a function's concurrency limit is set with one version and inherited by later ones", async () => {
  const { service, stateStore, apply } = setUp({ blobStore: BLOBS_BY_DIGIT });
  apply({ type: 'member-put', member: memberOf(NODE) });
  const upload = async (text: string, maxRunning?: number, needs?: Needs) => {
    const fields = () => ({
      ...FIELDS,
      ...(maxRunning !== undefined && { maxRunning }),
      ...(needs && { needs }),
    });
    const answer = await service.create({
      fileName: 'sort.py',
      content: Readable.from([Buffer.from(text)]),
      fields,
    });
    return answer.ok ? [answer.value.id, answer.value.maxRunning] : answer.error.code;
  };
  const limits = () => stateStore.tasks().map(({ maxRunning }) => maxRunning);
  assert.deepEqual(await upload('b', 3), ['task-2', 3]);
  assert.deepEqual(await upload('b', 2), ['task-2', 2], 'a limit creates no version');
  assert.deepEqual(await upload('c'), ['task-3', 2]);
  assert.deepEqual(limits(), [2, 2, 2]);
  assert.ok((await service.limit('task-1', null)).ok);
  assert.deepEqual(limits(), [undefined, undefined, undefined]);
  assert.deepEqual(await upload('c', undefined, { cpus: 2 }), ['task-4', undefined]);
  assert.deepEqual(await upload('c', undefined, { cpus: 2 }), ['task-4', undefined]);
  assert.deepEqual(await upload('c'), ['task-5', undefined], 'different needs create a version');
  const unknown = await service.limit('task-9', 1);
  assert.ok(!unknown.ok && unknown.error.code === 'NOT_FOUND');
});
