import assert from 'node:assert/strict';
import { test } from 'node:test';
import { openBackup } from '../../../../../node/api/service/backup.ts';
import type { ConsensusStatus } from '../../../../../node/cluster/consensus/types.ts';
import { readBackup } from '../../../../../node/cluster/recovery/backup-file.ts';
import type { NodeOptions } from '../../../../../protocols/schema/restoration.ts';
import { unexpected } from '../../../../support/builders/calls.ts';
import { memberOf, noticeOf, peerId } from '../../../../support/builders/entities.ts';
import { statusOf } from '../../../../support/builders/scheduling.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { stateWithTask, TASK } from '../../cluster/state/fixtures.ts';

const MASTER = peerId('master');
const WORKER = peerId('worker');
const STATUS: ConsensusStatus = {
  id: MASTER,
  role: 'leader',
  term: 1,
  leader: MASTER,
  ready: true,
  commitIndex: 9,
  appliedIndex: 9,
  lastIndex: 9,
  configuration: { voters: [MASTER], learners: [] },
  vouched: [],
  progress: new Map(),
};

/** Backs up two members and a function that uses the host's network. */
async function recordedWith(reports: Readonly<Record<string, NodeOptions>>) {
  const { stateStore, apply } = stateWithTask();
  for (const id of [WORKER, MASTER]) apply({ type: 'member-put', member: memberOf(id) });
  apply({ type: 'task-create', task: { ...TASK, id: 'online', settings: { network: true } } });
  const opened = await openBackup(
    {},
    {
      consensus: { status: () => STATUS },
      stateStore,
      statusCache: {
        get(id) {
          const nodeOptions = reports[id];
          return statusOf(noticeOf(id, nodeOptions && { nodeOptions }));
        },
      },
      blobSync: {
        named: () => new Set(),
        outage: async () => null,
        fetch: unexpected,
        blobsIn: unexpected,
        whyUnavailable: unexpected,
      },
      blobStore: { open: unexpected },
      clusterId: () => 'c0ffee',
      clock: new FakeClock(),
      logger: silentLogger,
    },
  );
  assert.ok(opened.ok);
  return (await readBackup(opened.value)).head.nodeOptions;
}

const OF_MASTER = { functionUrls: '127.0.0.1:8080' };

test("a backup records the members' options, and the master's where they differ", async () => {
  const reports = { [MASTER]: OF_MASTER, [WORKER]: { functionUrls: '127.0.0.1:9090' } };
  assert.deepEqual(await recordedWith(reports), OF_MASTER);
});

test('the state stands in for a member that has reported no options', async () => {
  assert.deepEqual(await recordedWith({ [MASTER]: OF_MASTER }), { ...OF_MASTER, allowNetwork: 'on' });
});
