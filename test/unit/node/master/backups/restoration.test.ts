import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TICK_MS } from '../../../../../node/master/backups/backup-service.ts';
import {
  isSilent,
  optionsWarning,
  REHEARSAL,
  silenceWarning,
} from '../../../../../node/master/backups/restoration.ts';
import type { NodeOptions, Restoration } from '../../../../../protocols/schema/restoration.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { aPlan, aRestoration } from '../../../../support/builders/backups.ts';
import { webhookOf } from '../../../../support/builders/entities.ts';
import { TASK } from '../../cluster/state/fixtures.ts';
import { NODE_A } from '../runs/scheduling-fixture.ts';
import { codeOf, problemOf } from '../volumes/fixture.ts';
import { backupCluster } from './fixture.ts';

async function restored(role: Restoration['role'] | null, level?: number) {
  const cluster = backupCluster(level);
  const { apply, stateStore, world } = cluster;
  await cluster.setUp();
  world.clusterId = 'restored';
  if (role !== null) assert.ok(apply({ type: 'restoration-put', restoration: aRestoration({ role }) }).ok);
  return {
    ...cluster,
    isSilent: () => isSilent(stateStore, world.clusterId),
    warning: () => silenceWarning(stateStore, world.clusterId),
    addMonitor: () => apply({ type: 'webhook-put', webhook: webhookOf('alive', { events: 'heartbeat' }) }),
  };
}

test('a cluster is silent by its role, or else by a plan that is not its own', () => {
  const silent = (restoration: Partial<Restoration> | null, planOwner: string | null) =>
    isSilent(
      {
        restoration: restoration && aRestoration(restoration),
        backupPlan: planOwner === null ? null : aPlan({ clusterId: planOwner, cron: null }),
      },
      'restored',
    );
  assert.equal(silent(null, null), false);
  assert.equal(silent(null, 'restored'), false);
  assert.equal(silent(null, 'original'), true, 'recovered, or restored by 0.6.0');
  assert.equal(silent({ role: 'copy' }, null), true);
  assert.equal(silent({ role: 'rehearsal', clusterId: 'before a recovery' }, null), true);
  assert.equal(silent({ role: 'real' }, 'original'), false);
  assert.equal(silent({ role: 'real', clusterId: 'before a recovery' }, 'original'), true);
});

test('turning backups off ends no silence, and health then names the command that does', async () => {
  for (const role of ['copy', null] as const) {
    const { backups, isSilent, warning, addMonitor, repository } = await restored(role);
    addMonitor();
    assert.match(backups.healthWarning ?? '', /fsched promote/);
    assert.equal(warning(), null, 'one warning is enough');
    await backups.turnOff();
    assert.equal(isSilent(), true);
    assert.match(warning() ?? '', /fsched promote/);
    repository.calls.length = 0;
    assert.equal(codeOf(await backups.promote()), 'OK');
    assert.deepEqual(
      { isSilent: isSilent(), warning: warning(), state: backups.state, calls: repository.calls },
      { isSilent: false, warning: null, state: 'off', calls: [] },
    );
  }
});

test('silence is no warning without a monitor', async () => {
  const { backups, warning } = await restored('copy');
  await backups.turnOff();
  assert.equal(warning(), null);
});

test('a promotion resumes backups with their settings and credentials, and may be repeated', async () => {
  const { backups, isSilent, plan, idle, repository, connections } = await restored('copy');
  const { cron, keepSeconds } = plan();
  for (let count = 0; count < 2; count++) assert.equal(codeOf(await backups.promote().finally(idle)), 'OK');
  assert.partialDeepStrictEqual(plan(), { cron, keepSeconds, clusterId: 'restored', problem: null });
  assert.equal((await repository.catalog()).backups.length, 2);
  assert.ok(connections.every(({ password }) => password === 'hunter2'));
  assert.equal(isSilent(), false);
});

test('a promotion changes nothing if the repository is gone, or the original still writes to it', async () => {
  const { backups, isSilent, plans, repository, clock } = await restored('copy');
  repository.repositoryId = null;
  assert.match(problemOf(await backups.promote()), /does not find the repository.*another repository/);
  assert.equal(repository.repositoryId, null);
  repository.repositoryId = 'repository';
  await plans.change((plan) => ({ ...plan, pausedAtMs: clock.nowMs() - 1 }));
  assert.match(problemOf(await backups.promote()), /may still run/);
  assert.deepEqual({ isSilent: isSilent(), state: backups.state }, { isSilent: true, state: 'paused' });
});

test("setting backups up ends the silence only in the original's repository", async () => {
  const elsewhere = await restored('copy');
  Object.assign(elsewhere.repository, { repositoryId: 'other', snapshots: [] });
  await elsewhere.setUp();
  await elsewhere.setUp();
  assert.equal(elsewhere.isSilent(), true);
  const same = await restored('copy');
  await same.setUp();
  assert.equal(same.isSilent(), false);
});

test('a rehearsal makes no backups, and stays a rehearsal', async () => {
  const { backups, setUp, backUp, repository, isSilent, warning } = await restored('rehearsal');
  repository.calls.length = 0;
  assert.equal(backups.healthWarning, null);
  await backups.turnOff();
  for (const request of [setUp, backUp, () => backups.promote()])
    assert.equal(problemOf(await request()), REHEARSAL);
  assert.deepEqual(
    { calls: repository.calls, isSilent: isSilent(), warning: warning() },
    { calls: [], isSilent: true, warning: REHEARSAL },
  );
});

test('the first backup waits until the volumes are imported, or their import has failed', async () => {
  const { backups, restores, plans, addVolume, repository, idle, clock } = await restored('copy');
  addVolume();
  await plans.change((plan) => ({ ...plan, restoring: { backup: 'lost', nodes: [NODE_A] } }));
  await backups.promote().finally(idle);
  assert.equal((await repository.catalog()).backups.length, 1);
  restores.start();
  backups.start();
  for (let count = 0; count < 2; count++) await idle().then(() => clock.advance(TICK_MS));
  await idle();
  assert.equal((await repository.catalog()).backups.length, 2);
});

function lacking(
  had: NodeOptions,
  nodes: readonly NodeOptions[],
  tasks: readonly Partial<Task>[],
  routesAtMs?: number,
) {
  const warning = optionsWarning(
    {
      restoration: aRestoration({ nodeOptions: had, takenAtMs: 1000 }),
      tasks: () => tasks.map((task) => ({ ...TASK, name: 'shop', createdAtMs: 1000, ...task })),
      tenants: { hasNetworkRules: ({ tenant }) => tenant === 'confined' },
      routeSets: {
        all: () => (routesAtMs ? [{ name: 'api', tenant: 'acme', routes: [], updatedAtMs: routesAtMs }] : []),
      },
    },
    nodes.map((nodeOptions) => ({ nodeOptions })),
  );
  return warning && /start a node with (.*), or deploy/.exec(warning)?.[1];
}

const HTTPS = { https: 'accept-terms' };
const SITE = { settings: { url: 'public' } } as const;

test('an option is missed if the original had it, no node has it, and something restored needs it', () => {
  assert.equal(lacking(HTTPS, [{}], [SITE]), '--https accept-terms (for shop)');
  assert.equal(lacking(HTTPS, [{}], [], 1000), '--https accept-terms (for api of acme)');
  assert.equal(lacking({}, [{}], [SITE]), null);
  assert.equal(lacking(HTTPS, [{}, HTTPS], [SITE]), null);
  assert.equal(lacking(HTTPS, [{}], [{}], 1001), null);
  assert.equal(lacking(HTTPS, [{}], [SITE, { ...SITE, createdAtMs: 1001 }]), null, 'deployed again');
  assert.equal(lacking({ functionUrls: '0.0.0.0:80' }, [HTTPS], [SITE]), null);
  assert.equal(
    lacking({ functionUrls: '0.0.0.0:80', functionDomain: 'example.org' }, [{}], [SITE]),
    '--function-urls 0.0.0.0:80 (for shop) and --function-domain example.org (for shop)',
  );
});

test('the network is missed only by functions that had it through the option', () => {
  const tasks = [
    { name: 'asks', settings: { network: true } },
    { name: 'ruled', tenant: 'confined', settings: { network: true } },
    { name: 'offline', settings: { network: false } },
    { name: 'plain' },
  ];
  assert.equal(lacking({ allowNetwork: 'on' }, [{}], tasks, 1000), '--allow-network on (for asks)');
  assert.equal(lacking({ allowNetwork: 'on' }, [{ sandboxNetwork: 'on' }], tasks), null);
  assert.equal(lacking({ sandboxNetwork: 'on' }, [{}], tasks), '--sandbox-network on (for asks, plain)');
});

test('only the first functions are named', () => {
  const sites = [...'abcde'].map((name) => ({ ...SITE, name }));
  assert.equal(lacking(HTTPS, [{}], sites), '--https accept-terms (for a, b, c and 2 more)');
  assert.equal(lacking(HTTPS, [{}], sites.slice(2)), '--https accept-terms (for c, d, e)');
});
