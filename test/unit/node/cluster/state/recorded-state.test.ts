/**
 * Nodes of different releases exchange snapshots and compare fingerprints, so the recorded values must never change.
 */

import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { hashOf, packHashes } from '../../../../../node/cluster/state/hash-list.ts';
import { decodeRows } from '../../../../../node/cluster/state/snapshot.ts';
import { StateStore } from '../../../../../node/cluster/state/state-store.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import {
  apiTokenOf,
  joinTokenOf,
  memberOf,
  peerId,
  profileOf,
  scheduleOf,
  webhookOf,
} from '../../../../support/builders/entities.ts';
import { assignment, candidate, earliestState, finish, LLC, spec, TASK } from './fixtures.ts';

const a = peerId('a');
const b = peerId('b');
const c = peerId('c');
const sha256 = 'c'.repeat(64);
const tenant = 'default';

const LEVEL_1: readonly Command[] = [
  { type: 'join-token-put', token: joinTokenOf('join'), replaces: null },
  { type: 'api-token-put', token: apiTokenOf('api'), replaces: null },
  ...[a, b, c].map((id): Command => ({ type: 'member-put', member: memberOf(id) })),
  { type: 'member-drain', id: b, drained: true, atMs: 2 },
  { type: 'member-remove', id: c, atMs: 3 },
  { type: 'cluster-key-put', id: 'd'.repeat(32), removals: 1 },
  { type: 'tenant-put', tenant: { name: tenant, weight: 1, limits: NO_LIMITS, createdAtMs: 1 } },
  { type: 'audit', entry: { atMs: 1, who: 'admin', tokenId: null, node: a, action: 'POST', subject: 'x' } },
  { type: 'model-put', model: candidate() },
  { type: 'profile-put', profile: profileOf({ taskId: TASK.id }) },
  { type: 'schedule-put', schedule: scheduleOf('nightly') },
  { type: 'webhook-put', webhook: webhookOf('hook', { secrets: [] }) },
  { type: 'run-create', spec: spec('queued', { idempotencyKey: 'key' }), assignment: null },
  ...['r1', 'r2', 'r3'].map(
    (id): Command => ({ type: 'run-create', spec: spec(id), assignment: assignment() }),
  ),
  finish('r2', 1, 1, { llc: LLC }),
  finish('r1', 1, 1, { llc: LLC }),
];

const LEVEL_2: readonly Command[] = [
  ...LEVEL_1,
  { type: 'feature-level', level: 2, members: [a, b] },
  { type: 'file-put', file: { tenant, sha256, size: 1, uploadedAtMs: 4 } },
  {
    type: 'array-create',
    array: {
      id: 'a',
      tenant,
      functionName: TASK.name,
      taskId: TASK.id,
      size: 2,
      range: null,
      secrets: [],
      template: { maxSlowdown: null },
      idempotencyKey: null,
      digest: sha256,
      createdAtMs: 5,
    },
  },
  { type: 'array-append', arrayId: 'a', atMs: 6, chunk: { offset: 0, digest: sha256, items: ['1', '2'] } },
  {
    type: 'runs-archive',
    tenant,
    runIds: ['r1'],
    revisions: 1,
    pin: ['r1'],
    remove: null,
    expired: packHashes([hashOf('r0')]),
    add: {
      sha256,
      size: 1,
      tenant,
      ids: packHashes([hashOf('r1')]),
      keys: packHashes([]),
      listed: [],
      minSerial: 1,
      maxSerial: 1,
      minCreatedAtMs: 1,
      minFinishedAtMs: 2,
      maxFinishedAtMs: 2,
      memoryBytes: 1,
      retainedBytes: 1,
      fileBytes: 0,
      hasBlobs: false,
    },
  },
  { type: 'run-requeue', runId: 'r3', attempt: 1, reason: 'node lost', atMs: 3_000 },
];

function describe(stateStore: StateStore) {
  const chunks = [...stateStore.snapshot()];
  return {
    rowTypes: new Set(chunks.flatMap(decodeRows).map(({ type }) => type)).size,
    snapshot: createHash('sha256').update(Buffer.concat(chunks)).digest('hex'),
    fingerprint: stateStore.fingerprint(),
  };
}

const CASES = [
  {
    name: 'a new cluster',
    commands: [],
    recorded: {
      rowTypes: 5,
      snapshot: '77c6f0416478a2efe473d06f73ef2e2690377008a0eb1ce925bbee7c89da7d20',
      fingerprint: 'd9a0eb6659e696dd274fe5e179943c15e49800f2e921135ea6519677b9c3d875',
    },
  },
  {
    name: 'every table of level 1',
    commands: LEVEL_1,
    recorded: {
      rowTypes: 19,
      snapshot: 'a55a3854ab389d25bf0a963037bd8eba673662d2d3e41db3012ddc9aaa220227',
      fingerprint: 'f5bbcf65a9129d493776c72155daf25c7ed2f22eb9af0b62322c101f21067458',
    },
  },
  {
    name: 'every table of level 2',
    commands: LEVEL_2,
    recorded: {
      rowTypes: 27,
      snapshot: 'ab7e9d570db2e2df3db042fafc6a5bf7e0d2bfd0204c9d7abfb2e76fefd07231',
      fingerprint: '25856937b4af297f92ba623f8fa2a8d8877e908b539f285c088cf322f25c80af',
    },
  },
];

for (const { name, commands, recorded } of CASES) {
  test(`the snapshot and fingerprint of ${name} match the recording`, () => {
    const { stateStore, apply } = earliestState();
    for (const command of commands) assert.ok(apply(command).ok, command.type);
    assert.deepEqual(describe(stateStore), recorded);

    const restoration = stateStore.restore();
    for (const chunk of stateStore.snapshot()) restoration.take(chunk);
    restoration.finish();
    assert.equal(stateStore.fingerprint(), recorded.fingerprint);

    stateStore.reset();
    assert.deepEqual(describe(stateStore), describe(new StateStore()));
  });
}
