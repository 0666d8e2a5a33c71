/** Ends all faults, and checks what must hold in a cluster that has recovered. */
import { StateStore } from '../../../../node/cluster/state/state-store.ts';
import type { Problem } from '../../../../protocols/schema/problem.ts';
import type { WebhookState } from '../../../../protocols/schema/webhook.ts';
import { CALM } from '../ports/network.ts';
import { checkNoOrphans } from './deletions.ts';
import { HOG } from './draw.ts';
import { expect } from './expect.ts';
import { checkInventory } from './inventory.ts';
import { checkMessages, MONITOR } from './messages.ts';
import { fieldsOf, rowsOf } from './rows.ts';
import type { Session } from './session.ts';
import { type Callable, call, callables, checkTraffic } from './traffic.ts';

const TOLD = 'webhooks are told the problems';
/** Enough for a request that was under way to take effect. */
const SETTLE_MS = 12_000;
const RECOVERY_MS = 180_000;
const CALLS = 6;

/** Waits until `probe` holds. If it never does, its last violation is thrown. */
export async function recovers(session: Session, what: string, probe: () => unknown): Promise<void> {
  const failure = await session.cluster.time.until(what, probe, RECOVERY_MS).then(() => null, Object);
  session.checkNodes();
  if (failure?.cause?.property) throw failure.cause;
  expect(failure === null, 'the cluster recovers', `${failure?.message}: ${failure?.cause ?? ''}`);
}

export function endOutages(session: Session): void {
  const { world, nodes } = session.cluster;
  world.outside.fault = () => null;
  for (const { faults } of nodes) faults.toolError = null;
  session.resticFault = null;
}

/** Ends the faults of nodes and links, and waits until the nodes agree. Outages of tools and receivers go on. */
export async function settle(session: Session): Promise<void> {
  const { cluster } = session;
  const { network } = cluster.world;
  network.heal();
  network.weather = CALM;
  for (const node of cluster.nodes) {
    node.clock.resume();
    node.freeDiskBytes = 80 * 2 ** 30;
    if (!node.isUp) await node.start();
  }
  await recovers(session, 'a master', () => cluster.up.some(({ parts }) => parts.master()));
  // Requests still race with each other while they are awaited.
  await Promise.all(session.overlapping);
  session.overlapping.length = 0;
  if (session.isUnsettled) await cluster.time.pass(SETTLE_MS);
  const members = rowsOf(session.state.rows, 'member').map(({ member }) => member.id);
  for (const node of cluster.nodes.filter(({ id }) => !members.includes(id)))
    cluster.nodes.splice(cluster.nodes.indexOf(node), 1)[0]?.crash();
  const isStaging = () => rowsOf(session.state.rows, 'task').some(({ task }) => task.staged);
  // A release command waits for a node that takes runs.
  for (const { id } of isStaging() ? rowsOf(session.state.rows, 'drained') : [])
    await session.operate('default', 'POST /cluster/workers/{id}/drain', [id], { drained: false });
  await recovers(session, 'the end of all deploys', () => !isStaging());
  await recovers(
    session,
    'equal states',
    () => new Set(cluster.up.map(({ parts }) => parts.stateStore.fingerprint())).size === 1,
  );
  checkSnapshot(session);
  session.ledger.settle();
  session.isUnsettled = false;
  session.executions.check();
  checkMessages(session.ledger, cluster.world.outside);
  checkInventory(session);
}

/** Few seeds restart a node at the moment at which a table has the row that a snapshot would lose. */
function checkSnapshot({ cluster }: Session): void {
  const { stateStore } = cluster.first.parts;
  const copy = new StateStore();
  const restoration = copy.restore();
  for (const chunk of stateStore.snapshot()) restoration.take(chunk);
  restoration.finish();
  expect(copy.fingerprint() === stateStore.fingerprint(), 'a snapshot has the whole state', 'it differs');
}

/** Each voter can open every secret, and none is still sealed with a key that a removed member knows. */
function checkSecrets(session: Session): true {
  const { rows } = session.state;
  for (const { parts, id, name } of session.cluster.up) {
    if (!parts.consensus.status().configuration.voters.includes(id)) continue;
    for (const row of rows)
      for (const [key, keyId] of fieldsOf(row)) {
        if (key !== 'keyId') continue;
        const { current, isFresh } = parts.stateStore.clusterKey;
        expect(
          parts.keys.key(String(keyId)),
          'every secret opens',
          `${name} lacks the key of ${JSON.stringify(row)}`,
        );
        // A run's secrets are not sealed again, so their key lasts as long as the run.
        expect(
          row.type === 'run' || (keyId === current && isFresh),
          'every secret opens',
          `an old key seals ${JSON.stringify(row)}`,
        );
      }
  }
  return true;
}

async function checkFunctions(session: Session): Promise<void> {
  const { first, time } = session.cluster;
  for (const callable of await callables(session)) {
    const { tenant, name, task_id: id } = callable;
    const { secrets = [] } = first.parts.stateStore.task(id) ?? {};
    let reply = await call(session, callable);
    for (let calls = 1; calls < CALLS && reply.status !== 200; calls++) reply = await call(session, callable);
    const what = `${tenant}/${name} answers ${reply.status} ${reply.text}`;
    if (reply.status === 200) {
      const hasVariable = secrets.some((secret) => secret.name.endsWith('KEY'));
      expect(!hasVariable || reply.text.includes('secret of'), 'every secret opens', what);
      continue;
    }
    await time.pass(2000);
    const { functions } = await first.api.ok('GET', '/functions');
    const { health, problems } = functions.find((each: { task_id: string }) => each.task_id === id);
    expect(
      problems.length > 0 && !/healthy|idle/.test(health),
      'a function that fails has a problem',
      `${what}, and is ${health}`,
    );
  }
}

const isMonitor = ({ state }: { state: WebhookState }): boolean => state.webhook.url === MONITOR;
const keyOf = ({ code, kind, tenant, name, id }: Record<string, string>): string =>
  `${code} ${kind} ${tenant}/${name} ${id}`;
const keyOfProblem = ({ code, subject }: Problem): string => keyOf({ code, ...(subject as object) });

/** The problems that have started at the monitor, and not ended. A restored cluster knows those of its backup. */
function openAtMonitor({ cluster, restored }: Session): Set<string> {
  const { reported = [] } = rowsOf(restored.rows, 'webhook').find(isMonitor)?.state ?? {};
  const open = new Set(
    reported.flatMap(({ subject, causes }) => causes.map((code) => keyOf({ code, ...(subject as object) }))),
  );
  for (const { url, body } of cluster.world.outside.posts.slice(restored.posts)) {
    const { type, data } = url === MONITOR ? JSON.parse(body) : { type: '', data: {} };
    for (const each of [data, ...(data.others ?? [])])
      if (type === 'problem.started') open.add(keyOf(each));
      else open.delete(keyOf(each));
  }
  return open;
}

async function checkMonitor(session: Session): Promise<true> {
  const { cluster } = session;
  const { first } = cluster;
  const open = openAtMonitor(session);
  const shown: string[] = (await first.api.ok('GET', '/cluster')).health.problems.map(keyOf);
  // A tenant's problems beyond its share are not reported one by one.
  for (const key of shown) expect(open.has(key) || key.includes(` ${HOG}/`), TOLD, key);
  const known = (await cluster.master()).parts.services.cluster.allProblems().map(keyOfProblem);
  for (const key of open) expect(known.includes(key), TOLD, `${key} has no end`);
  return true;
}

/** A restored copy of a cluster sends and starts nothing by itself. */
export const isSilent = ({ state }: Session): boolean =>
  rowsOf(state.rows, 'restoration').some(({ restoration }) => restoration.role === 'copy');

export async function checkSettled(session: Session, endsOutages: boolean): Promise<void> {
  await settle(session);
  if (endsOutages) await session.cluster.time.pass(3000);
  if (endsOutages) endOutages(session);
  await recovers(session, 'the end of what was deleted', () => checkNoOrphans(session.state.rows) ?? true);
  await recovers(session, 'the rotation of the key', () => checkSecrets(session));
}

/** The cluster must have settled, and its outages must have ended. */
export async function checkHealth(session: Session): Promise<void> {
  await checkFunctions(session);
  if (!isSilent(session) && rowsOf(session.state.rows, 'webhook').some(isMonitor)) {
    const failing = ({ tenant, name }: Callable): string =>
      keyOf({ code: 'calls-failing', kind: 'function', tenant, name });
    const confirmed = (): string[] =>
      session.cluster.up.flatMap(({ parts }) => parts.master()?.notifier.confirmed ?? []).map(keyOfProblem);
    await checkTraffic(
      session,
      (callable) => openAtMonitor(session).has(failing(callable)),
      (callable) => confirmed().includes(failing(callable)),
    );
    await recovers(session, 'the notifications', () => checkMonitor(session));
  }
  session.checkNodes();
}
