/** Real daemons with few user ids or a nearly full disk keep serving the calls of every tenant. */
import assert from 'node:assert/strict';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { readSpace } from '../../../node/base/os/disk-space.ts';
import { formatUidRange } from '../../../node/base/os/uid-range.ts';
import { type DaemonProcess, RUN_AS, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { NO_SMALL_DISK, SmallDisk } from '../../support/small-disk.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';
import { NEEDS_ROOT, rangeOf } from '../../unit/node/worker/isolation/machine.ts';

const MIB = 1024 ** 2;
const OWN_USERS = { skip: NEEDS_ROOT || (RUN_AS.length > 0 && 'programs run as root here') };
const HANDLER = `import os, time
PROCESS = os.urandom(8).hex()
def handler(event):
    time.sleep(event.get("sleep", 0))
    return PROCESS
`;

async function deploy(node: DaemonProcess, caller: TenantCaller, name: string) {
  const headers = { ...caller.headers, 'content-type': 'application/octet-stream' };
  const { sha256 } = (await node.request('/files', { method: 'POST', headers, body: HANDLER })).json;
  await caller.ok('POST', '/functions', { sha256, file_name: 'app.py', name, verify: false });
}

const invoke = (caller: TenantCaller, name: string, sleep = 0) =>
  caller.ok('POST', `/functions/${name}/invoke`, { sleep });
const health = async (node: DaemonProcess) => (await node.get('/healthz')).json;

/** Runs `action` while `busy` has more calls than the `ids` user ids, and holds them all. No call may fail. */
async function whileBusy(caller: TenantCaller, ids: number, action: () => Promise<unknown>): Promise<void> {
  const processes = new Set<string>();
  let isOver = false;
  const client = async (): Promise<void> => {
    while (!isOver) processes.add(await invoke(caller, 'busy', 0.3));
  };
  const acting = eventually('a process for every user id', () => processes.size >= ids)
    .then(action)
    .finally(() => {
      isOver = true;
    });
  for (const result of await Promise.allSettled([acting, ...Array.from({ length: 3 * ids }, client)]))
    if (result.status === 'rejected') throw result.reason;
}

test(
  'a busy tenant that holds every user id gives up processes for the calls and runs of another',
  OWN_USERS,
  async () => {
    await using cluster = await TestCluster.of(1, ['--run-uids', formatUidRange(rangeOf(4))]);
    const node = cluster.first;
    const big = new TenantCaller(node, { actsFor: 'big' });
    const small = new TenantCaller(node, { actsFor: 'small' });
    for (const name of ['big', 'small'])
      await eventually(
        name,
        async () => (await new TenantCaller(node).request('PUT', `/tenants/${name}`, {})).status === 200,
      );
    await deploy(node, big, 'busy');
    await deploy(node, small, 'quiet');
    await deploy(node, small, 'durable');
    await whileBusy(big, 4, async () => {
      const first = await invoke(small, 'quiet');
      await small.ok('POST', '/functions/durable/invoke?durable=true', {});
      assert.equal(await invoke(small, 'quiet'), first, 'a tenant within its share keeps its idle process');
      assert.match((await health(node)).troubles.join(), /user ids \(widen --run-uids\)/);
    });
  },
);

test(
  'a node that holds every user id of a range gives some to another node of its machine',
  OWN_USERS,
  async () => {
    const flags = ['--run-uids', formatUidRange(rangeOf(4))];
    await using one = await TestCluster.of(1, flags);
    await using other = await TestCluster.of(1, flags);
    const busy = new TenantCaller(one.first);
    const quiet = new TenantCaller(other.first);
    await deploy(one.first, busy, 'busy');
    await deploy(other.first, quiet, 'quiet');
    await whileBusy(busy, 4, () => invoke(quiet, 'quiet'));
  },
);

test('a node below its disk reserve serves calls, and names the disk when it must refuse one', {
  skip: NO_SMALL_DISK,
}, async () => {
  using disk = new SmallDisk(256 * MIB);
  await using cluster = await TestCluster.create();
  const node = await cluster.add(
    ['--disk-reserve', '128MiB', '--work-dir', join(disk.path, 'work')],
    disk.path,
  );
  await cluster.untilVoters(1);
  const caller = new TenantCaller(node);
  for (const name of ['loaded', 'never-started']) await deploy(node, caller, name);
  const loaded = await invoke(caller, 'loaded');
  const leave = async (name: string, bytes: number): Promise<void> => {
    const { freeBytes = 0 } = (await readSpace(disk.path)) ?? {};
    await writeFile(join(disk.path, name), Buffer.alloc(freeBytes - bytes, 1));
  };
  const refusalOf = async (name: string): Promise<string> => {
    const { status, json } = await caller.request('POST', `/functions/${name}/invoke`, {});
    return `${status} ${json.message}`;
  };

  await leave('hog', 100 * MIB);
  await eventually('health to report the disk', async () => (await health(node)).status === 'disk_full');
  // The master reviews all instances several times during this call.
  assert.equal(await invoke(caller, 'loaded', 2), loaded);
  await invoke(caller, 'never-started');
  assert.equal(await invoke(caller, 'loaded'), loaded);
  await eventually('a second process', async () => {
    const processes = await Promise.all([1, 2].map(() => invoke(caller, 'loaded', 0.5)));
    return new Set(processes).size === 2;
  });

  await leave('more', 40 * MIB);
  await eventually('a refusal for the disk', async () =>
    /^503 .*the disk of /.test(await refusalOf('loaded')),
  );
  for (const name of ['hog', 'more']) await rm(join(disk.path, name));
  await eventually('calls again', async () => (await refusalOf('loaded')).startsWith('200'));
});
