/** Checks that whatever was due has run: accepted runs and events, their destinations, schedules, messages, workers. */
import type { Reply } from '../caller.ts';
import { outcomeIn, stampOf, tenantOfExecution, versionsOf } from './causes.ts';
import { DOES_NOT_LOAD, NIGHTLY } from './draw.ts';
import { contentOf } from './executions.ts';
import { expect } from './expect.ts';
import type { Binding } from './ledger/bindings.ts';
import type { Order } from './ledger/orders.ts';
import { nameIn, type Span } from './ledger/sent.ts';
import { type Field, type Target, UPLOAD, type Version } from './ledger/versions.ts';
import { rowsOf } from './rows.ts';
import type { Session } from './session.ts';
import { isSilent, recovers, settle } from './settled.ts';
import { call, publish } from './traffic.ts';

const DUE = 'whatever was due has run';
const CANCELS = /cancel$|^DELETE \/(runs|arrays)\/\{\w+\}$/;
/** Time for the runs of missed due times, before the next one. */
const LEAD_MS = 4000;

/** Ends what the operator has done to hold work back. */
export async function release(session: Session): Promise<void> {
  const { rows } = session.state;
  for (const { id } of rowsOf(rows, 'drained'))
    await session.operate('default', 'POST /cluster/workers/{id}/drain', [id], { drained: false });
  for (const { tenant } of rowsOf(rows, 'tenant'))
    if (tenant.limits.runs !== null)
      await session.operate('default', 'PUT /tenants/{name}', [tenant.name], {
        limits: { runs: null, queued: null },
      });
}

/** Skips to a moment at which every schedule is due, and returns it. */
export async function reachDueTime({ cluster: { time } }: Session): Promise<number> {
  const { offsetMs, periodMs } = NIGHTLY;
  time.suspend(periodMs - ((time.nowMs() + LEAD_MS - offsetMs) % periodMs));
  await time.pass(LEAD_MS);
  return time.nowMs();
}

/** Whether nothing that the user has done can keep these versions from running. */
function areSound({ ledger }: Session, candidates: readonly (Version | null)[], span: Span): boolean {
  const { versions, executions } = ledger;
  const isSound = (version: Version | null): boolean =>
    version !== null &&
    !version.exists
      .during({ from: Math.max(span.from, version.sent.span.until + 0.01), until: span.until })
      .includes(false) &&
    !versions.of(version.tenant, version.name).some((each) => versions.mayHave(each, 'volumes')) &&
    !executions.some(({ launch, source }) => launch.taskId === version.id && source.includes(DOES_NOT_LOAD));
  return candidates.length > 0 && candidates.every(isSound);
}

/** Whether a target must take work now. If it has a volume, a call shows whether that is usable. */
async function isAble(session: Session, target: Target): Promise<boolean> {
  const { ledger } = session;
  const now = { from: ledger.now(), until: Infinity };
  const candidates = ledger.versions.resolve(target, now);
  if (areSound(session, candidates, now)) return true;
  if (new Set(candidates).size !== 1 || !candidates[0]) return false;
  return (await call(session, { tenant: target.tenant, name: target.reference, url: null })).status === 200;
}

const hasRun = ({ ledger }: Session, stamp: string | undefined, since = 0): boolean =>
  ledger.executions.some((seen) => {
    const tenant = tenantOfExecution(seen);
    return (
      seen.at >= since && stampOf(seen.input, tenant) === stamp && outcomeIn(seen.input, tenant) === null
    );
  });

/** The seed's route for runs answers 200 also if the code has not loaded. */
const hasSucceeded = ({ status, json }: Reply): boolean => status === 200 && json?.result?.state !== 'failed';

/** The only destination that can have got the outcome of an event, if it must have got it. */
function destinationOf(session: Session, { tenant, to, sent }: Order, state: string): string | null {
  const { versions } = session.ledger;
  const since = { from: sent.seenFrom, until: Infinity };
  const name = 'reference' in to ? nameIn(to.reference) : '';
  const own = versions.of(tenant, name).filter(({ exists }) => exists.during(since).includes(true));
  const origins = own.flatMap((each) =>
    versions.originsOf(each, state === 'succeeded' ? 'onSuccess' : 'onFailure'),
  );
  const reference = origins[0]?.value;
  if (!reference || origins.some(({ value }) => value !== reference)) return null;
  if (reference.startsWith('https:'))
    return own.some((each) => versions.valuesOf(each, 'queueKey').includes(null)) ? null : reference;
  const namedAt = Math.min(...origins.map(({ by }) => by.sent.span.from));
  return areSound(session, versions.resolve({ tenant, reference, namedAt }, since), since) ? reference : null;
}

async function checkOrder(session: Session, order: Order): Promise<true> {
  const { ledger, cluster } = session;
  const { kind, id = '', sent, stamp } = order;
  const since = { from: sent.seenFrom, until: Infinity };
  const isCancelled = ledger
    .sentDuring(CANCELS, since)
    .some(({ path, body }) => kind === 'item' || `${path} ${JSON.stringify(body)}`.includes(id));
  const isLost = ledger.restores.some((at) => at > sent.span.from);
  if (order.mayWait || isCancelled || isLost) return true;
  const { status, json } = await cluster.first.api.request(
    'GET',
    `/${kind === 'item' ? 'arrays' : 'runs'}/${id}`,
  );
  const what = `the ${kind} ${stamp} (${id}) is ${json?.state ?? status}: ${json?.error ?? JSON.stringify(json?.waits)}`;
  const isSound = areSound(session, versionsOf(ledger, order, Infinity), since);
  const isOver = status === 404 || json.finished_at !== null;
  const [target] =
    'reference' in order.to ? [{ ...order.to, tenant: order.tenant, namedAt: sent.span.until }] : [];
  expect(isOver || !(isSound || (target && (await isAble(session, target)))), DUE, what);
  if (!isSound) {
    expect(kind === 'item' || json?.state !== 'succeeded' || hasRun(session, stamp), DUE, what);
    return true;
  }
  const mayHaveFailed = ledger.faultAt > sent.span.from && !['succeeded', 'cancelled'].includes(json?.state);
  expect(hasRun(session, stamp) || mayHaveFailed, DUE, what);
  // Deliveries end after a day, which a suspension can exceed.
  const isRecent = cluster.time.nowMs() - sent.span.from < NIGHTLY.periodMs;
  const destination =
    kind === 'event' && status === 200 && isRecent && destinationOf(session, order, json.state);
  if (!destination) return true;
  const received = [
    ...ledger.executions.map(({ input }) => input),
    ...cluster.world.outside.queued.map(({ message }) => message.body),
  ];
  expect(
    received.some((input) => outcomeIn(input, '')?.runId === id),
    DUE,
    `${destination} has not heard that ${what}`,
  );
  return true;
}

async function checkWorkers(session: Session): Promise<true> {
  const { ledger, cluster } = session;
  const { versions } = ledger;
  const now = { from: ledger.now(), until: Infinity };
  const running = cluster.up.flatMap(({ processes }) => [...processes.values()].map(({ launch }) => launch));
  for (const [key, newest] of versions.newest) {
    const candidates = newest.during(now);
    const wanted = candidates
      .flatMap((each) => (each ? versions.valuesOf(each, 'workers') : null))
      .map(Number);
    const workers = running.filter(
      ({ job, policy, process }) =>
        job.kind === 'worker' && `${policy.tenant?.name ?? 'default'}/${process.function?.name}` === key,
    );
    const { length } = workers;
    const isSound = areSound(session, candidates, now);
    // Workers leave one process of a limit to calls.
    const limits = [
      ...versions.all.filter(({ tenant, name }) => `${tenant}/${name}` === key),
      ...ledger.requests.filter(({ owner }) => `${owner?.tenant}/${owner?.name}` === key),
    ];
    const mayBeLimited = limits.some(({ body }) => body?.max_running === 1);
    const least = isSound && !mayBeLimited ? Math.min(...wanted) : 0;
    expect(
      length >= least && length <= Math.max(...wanted),
      DUE,
      `${key} has ${length} workers, not ${wanted}`,
    );
    for (const seen of ledger.executions.filter(({ launch }) => isSound && workers.includes(launch)))
      for (const [field, value] of Object.entries(contentOf(seen)) as [Field, string | null][])
        expect(
          candidates.some((each) => each && versions.valuesOf(each, field).includes(value)),
          'a worker has the code and secrets of the newest version',
          `${field} of ${key} is ${value}`,
        );
  }
  return true;
}

/** The cluster must have settled, and its outages must have ended. */
export async function checkDue(session: Session): Promise<void> {
  const { ledger } = session;
  if (isSilent(session)) return;
  await release(session);
  for (const order of [...ledger.orders.values()].flat()) {
    if (order.fate !== 'accepted') continue;
    if (order.id !== undefined)
      await recovers(session, 'the accepted work', () => checkOrder(session, order));
    else if (order.kind !== 'message' && hasSucceeded(order.sent.reply))
      expect(
        hasRun(session, order.stamp),
        DUE,
        `${order.sent.path} ${order.stamp} got ${order.sent.reply.text}`,
      );
  }
  await recovers(session, 'the workers', () => checkWorkers(session));
  const bindings = ledger.bindings.all.filter(({ kind }) => kind === 'schedule' || kind === 'trigger');
  if (bindings.length === 0) return;
  const now = { from: ledger.now(), until: Infinity };
  const active = [];
  // An upload can replace a handler with a plain program, which takes no batches and runs no commands.
  const lacksHandler = (each: Binding): boolean =>
    (each.body.sqs ?? each.body.command) !== undefined &&
    ledger.versions.resolve(each, now).some((version) => version?.sent.route === UPLOAD);
  for (const each of bindings)
    if (ledger.bindings.isActive(each, now) && !lacksHandler(each) && (await isAble(session, each)))
      active.push(each);
  const dueAt = await reachDueTime(session);
  // Those that were removed or paused get a message too, which must not execute.
  const stamps = new Map<object, string | undefined>();
  for (const each of bindings)
    stamps.set(each, each.kind === 'trigger' ? await publish(session, each) : each.stamp);
  await session.cluster.time.pass(2000);
  for (const each of active) {
    const what = `the ${each.kind} ${each.tenant}/${each.name} has not run ${each.reference}`;
    await recovers(session, what, () => expect(hasRun(session, stamps.get(each), dueAt), DUE, what) ?? true);
  }
  await settle(session);
}
