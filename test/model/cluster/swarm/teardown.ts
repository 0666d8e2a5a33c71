/** Ends a seed: deletes everything through the API, and checks that nothing remains or goes on. */
import { globSync } from 'node:fs';
import type { Row } from '../../../../node/cluster/state/snapshot.ts';
import { checkNoOrphans } from './deletions.ts';
import { reachDueTime, release } from './due.ts';
import { expect } from './expect.ts';
import { checkInventory } from './inventory.ts';
import { requestOf } from './routes.ts';
import { isLive, rowsOf, stringsAt, tenantOfRow } from './rows.ts';
import type { Session } from './session.ts';
import { recovers, settle } from './settled.ts';
import { publish } from './traffic.ts';

const NOTHING = 'nothing remains of what was deleted';
/** Longer than any grace period, and than the life of a certificate. */
const GRACE_MS = 100 * 86_400_000;

/** A check of each request would take too long for a full table. */
const MOST_CHECKED = 5;

type Deletion = readonly [type: Row['type'], route: string, name: string];

/** A tenant cannot be deleted while it has one of these. */
const BLOCKING: readonly Deletion[] = [
  ['task', 'DELETE /functions/{name}', 'task.name'],
  ['volume', 'DELETE /volumes/{name}', 'volume.name'],
];
const ROUTE_SETS: Deletion = ['route-set', 'DELETE /routes/{name}', 'routeSet.name'];
/** The deletion of a tenant takes these with it, so only the default tenant's are left. */
const OTHERS: readonly Deletion[] = [
  ['project', 'DELETE /projects/{name}', 'project.name'],
  ['schedule', 'DELETE /schedules/{name}', 'state.schedule.name'],
  ['trigger', 'DELETE /triggers/{name}', 'trigger.settings.name'],
  ['event-source', 'DELETE /event-sources/{name}', 'source.settings.name'],
  ['domain', 'DELETE /domains/{name}', 'domain.name'],
  ROUTE_SETS,
  ['domain-grant', 'DELETE /domain-grants/{pattern}', 'grant.pattern'],
  ['array', 'DELETE /arrays/{array_id}', 'header.spec.id'],
  ['webhook', 'DELETE /webhooks/{name}', 'state.webhook.name'],
  ['registry-login', 'DELETE /registries/{registry}', 'login.registry'],
  ['api-token', 'DELETE /tokens/{id}', 'token.id'],
  ['file', 'DELETE /files/{sha256}', 'file.sha256'],
];
/** The rows of a cluster that nobody uses, besides its history. */
const OF_CLUSTER: readonly Row['type'][] = [
  'versions',
  'feature-level',
  'cluster-key',
  'models',
  'tokens',
  'join-token',
  'member',
  'restoration',
  'acme-account',
  'blob-storage',
  // The plan stays without its schedule, because restores need it.
  'backup-plan',
  // That of a removed domain stays until it expires. It must not be renewed, or outlast its tenant.
  'certificate',
];

async function deleteAll(session: Session, deletions: readonly Deletion[], tenant: string): Promise<void> {
  for (const [type, route, path] of deletions) {
    const own = session.state.rows.filter(
      (row) => row.type === type && isLive(row) && (tenantOfRow(row) ?? 'default') === tenant,
    );
    const names = [...new Set(own.flatMap((row) => stringsAt(row, path)))];
    for (const [at, name] of names.entries()) {
      const isDone =
        at >= MOST_CHECKED && (await session.sendUnchecked(tenant, requestOf(route, [name]))).status < 300;
      if (!isDone) await insist(session, tenant, route, name);
    }
  }
}

/** A deletion may have to wait for an earlier one, as a volume does for the processes of its function. */
async function insist(session: Session, tenant: string, route: string, name = ''): Promise<void> {
  await recovers(session, route, async () => {
    // A probe that throws is repeated, which would hide what the checks of this request have found.
    const reply = await session
      .operate(tenant, route, [name])
      .catch((error) => session.cluster.world.fail(error));
    if (!reply) return true;
    const { status, text } = reply;
    expect(
      status > 0 && (status < 300 || status === 404),
      'everything can be deleted',
      `${route} ${tenant}/${name}: ${text}`,
    );
    return true;
  });
}

function checkRemains({ state, cluster }: Session): true {
  checkNoOrphans(state.rows);
  for (const row of rowsOf(state.rows, 'release')) expect(false, NOTHING, JSON.stringify(row));
  for (const row of state.rows)
    expect(!isLive(row) || OF_CLUSTER.includes(row.type), NOTHING, JSON.stringify(row));
  for (const { name, processes, dataDir } of cluster.up) {
    for (const { launch } of processes.values())
      expect(false, NOTHING, `${name} has a ${launch.job.kind} of ${launch.process.function?.name}`);
    for (const path of globSync('volumes/*/data', { cwd: dataDir }))
      expect(false, NOTHING, `${name} has ${path}`);
  }
  return true;
}

/** Only finished runs may still have blobs. Nodes collect every ten minutes, which would take too long to simulate. */
async function checkBlobs({ state, cluster }: Session): Promise<true> {
  const history = JSON.stringify(state.rows.filter(({ type }) => type === 'run' || type === 'segment'));
  for (const { name, parts, dataDir } of cluster.up) {
    await cluster.time.during('the collection of blobs', parts.blobSync.collect());
    for (const sha256 of globSync('*', { cwd: `${dataDir}/blobs` }))
      expect(history.includes(sha256), NOTHING, `${name} has the blob ${sha256}`);
  }
  return true;
}

/** Deletes what routes and domains lead to, while these still exist. */
async function deleteTargets(session: Session, tenant: string): Promise<void> {
  const aliases = rowsOf(session.state.rows, 'alias').filter(({ alias }) => alias.tenant === tenant);
  for (const { alias } of aliases.slice(0, MOST_CHECKED))
    await session.operate(tenant, 'DELETE /functions/{name}/aliases/{alias}', [
      alias.functionName,
      alias.name,
    ]);
  await deleteAll(session, [ROUTE_SETS], tenant);
}

/** @param isPiecemeal whether aliases and route sets go first, and not with their function or tenant */
export async function tearDown(session: Session, isPiecemeal: boolean): Promise<void> {
  const { cluster, ledger } = session;
  const { outside } = cluster.world;
  session.trace('delete everything');
  await release(session);
  // Sub-tenants come before their parents.
  const tenants = rowsOf(session.state.rows, 'tenant')
    .map(({ tenant }) => tenant.name)
    .filter((name) => name !== 'default')
    .sort()
    .reverse();
  for (const tenant of [...tenants, 'default']) {
    if (isPiecemeal) await deleteTargets(session, tenant);
    await deleteAll(session, BLOCKING, tenant);
  }
  checkInventory(session);
  for (const tenant of tenants) await insist(session, 'default', 'DELETE /tenants/{name}', tenant);
  await deleteAll(session, OTHERS, 'default');
  for (const _ of rowsOf(session.state.rows, 'secret-store').filter(isLive))
    await recovers(
      session,
      'the secret',
      async () =>
        (await session.operate('default', 'PATCH /secrets', [], { secrets: { STORED: null } })).status < 500,
    );
  for (const _ of rowsOf(session.state.rows, 'tenant'))
    await insist(session, 'default', 'DELETE /tenants/{name}', 'default');
  for (const _ of rowsOf(session.state.rows, 'backup-plan'))
    await insist(session, 'default', 'DELETE /backups/plan');
  await settle(session);
  await recovers(session, 'the end of everything', () => checkRemains(session));

  await cluster.time.pass(1000);
  const activity = () =>
    [
      ledger.executions,
      outside.posts,
      outside.queued,
      outside.issued.filter((name) => name.endsWith('.example.org')),
    ]
      .map(({ length }) => length)
      .join();
  const before = activity();
  for (const each of ledger.bindings.all) if (each.kind === 'trigger') await publish(session, each);
  cluster.time.suspend(GRACE_MS);
  await reachDueTime(session);
  await cluster.time.pass(2000);
  await recovers(session, 'the end of all blobs', () => checkBlobs(session));
  await recovers(session, 'the end of all problems', async () => {
    const { problems } = (await cluster.first.api.ok('GET', '/cluster')).health;
    for (const each of problems) expect(!each.tenant, NOTHING, JSON.stringify(each));
    return checkRemains(session);
  });
  expect(
    activity() === before,
    NOTHING,
    `executions, posts, messages and certificates went from ${before} to ${activity()}`,
  );
}
