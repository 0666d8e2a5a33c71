/** The steps that are more than one request: faults, and what operators do in several steps. */
import type { BackupChecks } from './backups.ts';
import type { Draw } from './draw.ts';
import { nameIn } from './ledger/sent.ts';
import { promote, rollProjectBack, rotateStored } from './releases.ts';
import { type Request, requestOf } from './routes.ts';
import { rowsOf, tenantOfRow } from './rows.ts';
import type { Session } from './session.ts';
import { checkSettled, endOutages, settle } from './settled.ts';
import { publish, visit, visitDomain } from './traffic.ts';

type Action = (session: Session, draw: Draw, backups: BackupChecks) => unknown;

const HOUR_MS = 3_600_000;

/** Requests cannot be told apart from their late effects until the fault has ended. */
const fault =
  (inject: Action): Action =>
  async (session, ...rest) => {
    if (session.cluster.up.length === 0) return;
    session.isUnsettled = true;
    await inject(session, ...rest);
  };
const anyNode = ({ cluster }: Session, { random }: Draw) =>
  (random.chance(0.4) && cluster.up.find(({ parts }) => parts.master())) || random.pick(cluster.up);
/** Ends a fault after a while, unless the swarm settles first. */
const later = ({ cluster }: Session, { random }: Draw, end: () => void) =>
  cluster.time.after(random.between(500, 20_000), end);

/** Removes a node, and adds a machine with the same name. The cluster key then rotates. */
async function replaceNode(session: Session, { of }: Draw): Promise<void> {
  await settle(session);
  const { cluster } = session;
  const { token } = await cluster.first.api.ok('POST', '/tokens', { kind: 'join' });
  const old = of(...cluster.nodes);
  const node = cluster.add({ name: old.name, join: cluster.nodes.map(({ meshTarget }) => meshTarget) });
  session.isUnsettled = true;
  await node.giveToken(token).start();
  await session.operate('default', 'DELETE /cluster/workers/{id}', [old.id]);
  await settle(session);
}

/** Deletes what the refusal of `DELETE /tenants/{name}` asks for, and then the tenant. */
async function removeTenant(session: Session, { tenant, rows }: Draw): Promise<void> {
  const own = rows.filter((row) => tenantOfRow(row) === tenant);
  for (const name of new Set(rowsOf(own, 'task').map(({ task }) => task.name)))
    await session.operate(tenant, 'DELETE /functions/{name}', [name]);
  for (const { volume } of rowsOf(own, 'volume'))
    await session.operate(tenant, 'DELETE /volumes/{name}', [volume.name]);
  await session.operate('default', 'DELETE /tenants/{name}', [tenant]);
}

async function awaitBackup(session: Session): Promise<void> {
  const { status } = await session.operate('default', 'POST /backups');
  const isOver = () =>
    rowsOf(session.state.rows, 'backup-plan').every(({ plan }) => (plan.dueAtMs ?? Infinity) > time.nowMs());
  const { time } = session.cluster;
  if (status === 202) await time.until('the backup', isOver, 20_000).catch(() => undefined);
}

/** Creates objects of one kind until the limit refuses one. A check of each request would take too long. */
async function fill(session: Session, draw: Draw): Promise<void> {
  const name = draw.function();
  const url = draw.url();
  const broker = 'amqp://user:password@broker.test';
  const create = draw.of<((own: string) => Request)[]>(
    (own) => requestOf('PUT /functions/{name}/aliases/{alias}', [name, own], { version: 'latest' }),
    (own) => requestOf('POST /webhooks', [], { name: own, url, events: 'heartbeat' }),
    (own) =>
      requestOf('POST /triggers', [], { name: own, function_name: name, url: broker, queue: draw.stamp() }),
    (own) => requestOf('PUT /registries/{registry}', [own], { username: 'user', password: 'password' }),
  );
  for (let count = 0; count <= 100; count++)
    if ((await session.sendUnchecked(draw.tenant, create(`n${count}`.padEnd(63, 'n')))).status >= 300) return;
}

/** Changes nothing else, so that only the secret can make a process start again. */
async function rotateSecrets(session: Session, { rows, stamp }: Draw): Promise<void> {
  const users = rowsOf(rows, 'task').filter(({ task }) => task.secrets.length > 0);
  const byName = new Map(users.map((row) => [`${tenantOfRow(row)}/${row.task.name}`, row]));
  for (const { task } of byName.values())
    await session.operate(task.tenant ?? 'default', 'PATCH /functions/{name}', [task.name], {
      secret_environment: { KEY: `secret of rotation ${stamp().slice(-4)}` },
    });
}

/** An event fails, its function gets a new version, and the event is replayed. */
async function replayAfterFix(session: Session, draw: Draw): Promise<void> {
  const { tenant } = draw;
  const reference = draw.reference();
  const name = nameIn(reference);
  const parameters = { cause: draw.stamp(), fail: 'a bug' };
  await session.operate(tenant, 'POST /submit', [], { function_name: reference, parameters, retries: 0 });
  await session.cluster.time.pass(1000);
  await session.operate(tenant, 'PATCH /functions/{name}', [name], { idle_timeout_seconds: draw.of(3, 4) });
  await session.operate(tenant, 'POST /failed-events/replay', [], { function_name: name });
}

/** Skips to the next minute, when schedules are due. */
async function reachNextMinute({ cluster: { time } }: Session): Promise<void> {
  time.suspend(59_999 - (time.nowMs() % 60_000));
  await time.pass(1500);
}

/** Publishes to a queue that a trigger has, or once had. */
async function sendMessage(session: Session, { random, of }: Draw): Promise<void> {
  const triggers = session.ledger.bindings.all.filter(({ kind }) => kind === 'trigger');
  if (triggers.length === 0) return;
  await publish(session, random.pick(triggers));
  await session.cluster.time.pass(of(0, 1500));
}

/** By the feature that turns them on. */
export const ACTIONS: Readonly<Record<string, Readonly<Record<string, Action>>>> = {
  functions: {
    wait: ({ cluster }, { of }) => cluster.time.pass(of(100, 3000, 12_000)),
    visit: (session, { random }) => visit(session, random),
    settle: (session) => checkSettled(session, false),
  },
  schedules: { 'reach the next minute': reachNextMinute },
  triggers: { 'publish a message': sendMessage },
  'event-sources': { 'publish a message': sendMessage },
  domains: {
    'visit a domain': (session, draw) =>
      visitDomain(session, draw.existing('domain', 'domain.name', draw.domain())),
  },
  tenants: { 'remove a tenant': removeTenant },
  projects: { 'roll a project back': rollProjectBack },
  stages: { 'promote a version': promote, 'rotate the stored secrets': rotateStored },
  limits: { 'fill a table': fault(fill) },
  'failed-events': { 'replay an event after a fix': replayAfterFix },
  secrets: { 'replace a node': replaceNode, 'rotate all secrets': rotateSecrets },
  backups: {
    'await a backup': awaitBackup,
    'await backups': async (session, draw, backups) => {
      for (let left = draw.random.between(2, 4); left > 0; left--) await awaitBackup(session);
      if (draw.random.chance(0.7)) return;
      // They all expire, and the next one cannot be read back.
      session.resticFault = { command: 'dump', text: draw.text() };
      await fault(({ cluster }) => cluster.time.suspend(45 * 24 * HOUR_MS))(session, draw, backups);
      await awaitBackup(session);
    },
  },
  disasters: {
    async 'lose all machines, and restore'(session, _draw, backups) {
      await settle(session);
      endOutages(session);
      if (!backups.hasBackup) return;
      session.ledger.restores.push(session.ledger.now());
      await backups.restore();
    },
  },
  time: {
    'suspend all machines': fault(({ cluster }, { of }) =>
      cluster.time.suspend(of(2, 48, 24 * 45) * HOUR_MS),
    ),
  },
  crashes: {
    'crash a node': fault((session, draw) => anyNode(session, draw).crash()),
    'restart a node': fault(async (session, draw) => {
      const node = anyNode(session, draw);
      if (draw.random.chance(0.5)) await node.stop();
      node.crash();
      await node.start();
    }),
    'pause a node': fault((session, draw) => {
      const { clock } = anyNode(session, draw);
      clock.pause();
      later(session, draw, () => clock.resume());
    }),
  },
  network: {
    'cut a node off': fault((session, draw) => {
      const { nodes, world } = session.cluster;
      const node = anyNode(session, draw);
      for (const other of nodes.filter(() => draw.random.chance(0.8))) world.network.cut(node, other);
      later(session, draw, () => world.network.heal());
    }),
    'slow the network': fault(({ cluster }, { of }) => {
      cluster.world.network.weather = { loss: of(0, 0.05), doubles: of(0, 0.05), slowestMs: of(20, 200) };
    }),
  },
  outages: {
    'end the outages': endOutages,
    'fail the receivers': ({ cluster }, { text }) => {
      const message = text();
      cluster.world.outside.fault = () => message;
    },
    'fail the tools of volumes': ({ cluster }, { text }) => {
      for (const { faults } of cluster.nodes) faults.toolError = text();
    },
    'fail a command of restic': (session, { of, text }) => {
      session.resticFault = { command: of('backup', 'dump', 'check', 'prune', 'snapshots'), text: text() };
    },
    'fill a disk': fault((session, draw) => {
      anyNode(session, draw).freeDiskBytes = 2 ** 20;
    }),
  },
};
