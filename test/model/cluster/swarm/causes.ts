/** Finds what may have caused an execution, and which versions each cause allows. Pure. */
import { orNull } from '../../../../node/base/lib/or-null.ts';
import { originalName } from '../../../../protocols/schema/deleted-name.ts';
import { type Binding, queueOf, stampOfRule } from './ledger/bindings.ts';
import type { Ledger, Seen } from './ledger/ledger.ts';
import type { Order } from './ledger/orders.ts';
import { nameIn, type Span, stampIn } from './ledger/sent.ts';
import type { Target, Version } from './ledger/versions.ts';

export interface Cause {
  readonly kind: Order['kind'] | 'schedule' | 'destination' | 'start';
  readonly versions: readonly (Version | null)[];
  /** The run's own secret, which replaces that of the version. */
  readonly secretFile?: string | undefined;
}

/** What a destination receives of an event. */
export interface Outcome {
  readonly runId: string;
  readonly functionName: string;
  readonly field: 'onSuccess' | 'onFailure';
  readonly stamp: string | undefined;
}

export const REPLAYS = /^POST \/failed-events\/replay/;
/** The master reads its state a little before it stamps a run. */
const CREATION_MS = 100;
/** A consumer learns of a pause or a removal after the response, and a process of its version's deletion. */
const STOP_MS = 10_000;
const LONGEST_GRACE_MS = 30_000;

export const tenantOfExecution = ({ launch }: Seen): string => launch.policy.tenant?.name ?? 'default';

export function stampOf(input: string, tenant: string): string | undefined {
  const [, rule] = /:rule\/([\w-]+)/.exec(input) ?? [];
  return stampIn(input) ?? (rule && stampOfRule(tenant, rule));
}

export function outcomeIn(input: string, tenant: string): Outcome | null {
  const { requestId, functionArn, condition } = orNull(() => JSON.parse(input))?.requestContext ?? {};
  if (condition === undefined) return null;
  return {
    runId: requestId,
    functionName: originalName(nameIn(functionArn.split(':')[6])),
    field: condition === 'Success' ? 'onSuccess' : 'onFailure',
    stamp: stampOf(input, tenant),
  };
}

/** The destinations that may get an outcome before `at`. Only events have one, and only within their tenant. */
export function destinationsOf(ledger: Ledger, outcome: Outcome, at: number): Target[] {
  const { versions, bindings, orders, executions } = ledger;
  const origins = [
    ...(orders.get(outcome.stamp) ?? []).filter(({ kind, fate }) => kind === 'event' && fate !== 'refused'),
    ...bindings.all.filter(({ kind, stamp }) => kind === 'schedule' && stamp === outcome.stamp),
  ];
  const ran = executions.find(({ id }) => id === outcome.runId);
  if (ran === undefined && outcome.field === 'onSuccess') return [];
  return origins.flatMap(({ tenant, sent }) =>
    versions
      .of(tenant, outcome.functionName)
      .filter(({ exists }) =>
        exists.during({ from: ran?.createdAt ?? sent.seenFrom, until: at }).includes(true),
      )
      .flatMap((version) => versions.originsOf(version, outcome.field))
      .flatMap(({ value, by }) => (value ? { tenant, reference: value, namedAt: by.sent.span.until } : [])),
  );
}

/** A run keeps the version that it got within `chosen`, unless only the newest may use a volume, or it is replayed. */
function versionsOfRun(ledger: Ledger, target: Target, chosen: Span, at: number): (Version | null)[] {
  const { versions } = ledger;
  const name = nameIn(target.reference);
  const since = { from: chosen.from, until: at };
  const hasVolume = versions.of(target.tenant, name).some((each) => versions.mayHave(each, 'volumes'));
  const replayed = { ...target, reference: target.reference.replace(/@\d+$/, '') };
  return [
    ...versions.resolve(target, hasVolume ? since : chosen),
    ...ledger
      .sentDuring(REPLAYS, since)
      .flatMap(({ seenFrom }) => versions.resolve(replayed, { from: seenFrom, until: at })),
  ];
}

function targetsOf({ bindings }: Ledger, { to, tenant, sent, kind }: Order, at: number): Target[] {
  if ('domain' in to) return bindings.targetsOf(to.domain, { from: sent.seenFrom, until: at });
  if ('reference' in to)
    return [
      {
        tenant,
        reference: to.reference,
        namedAt: sent.span.until,
        skipsCanary: kind === 'item' || kind === 'command',
      },
    ];
  const span = { from: sent.seenFrom - STOP_MS, until: at };
  return bindings.all.filter(
    (each) => each.kind === 'trigger' && queueOf(each) === to.queue && bindings.mayBeActive(each, span),
  );
}

export function versionsOf(ledger: Ledger, order: Order, at: number): (Version | null)[] {
  const { sent, kind, isPinned } = order;
  const { versions } = ledger;
  return targetsOf(ledger, order, at).flatMap((target) => {
    if (isPinned) {
      const id = sent.body.task_id;
      return versions.of(target.tenant, target.reference).filter((each) => !id || (each.id ?? id) === id);
    }
    const until = kind === 'call' || kind === 'message' ? at : Math.min(at, sent.span.until);
    return versionsOfRun(ledger, target, { from: sent.seenFrom, until }, at);
  });
}

/** Without an event, a process belongs to a deploy in progress, or to a version that exists. */
function causeOfStart({ versions }: Ledger, { launch, at }: Seen): Cause {
  const { kind } = launch.job;
  const isWanted = (version: Version): boolean => {
    const { span } = version.sent;
    if (kind === 'command') return span.from <= at && at <= span.until + STOP_MS;
    if (kind === 'worker' && !versions.mayHave(version, 'workers')) return false;
    const lately = { from: at - LONGEST_GRACE_MS, until: at };
    return (span.from <= at && span.until >= lately.from) || version.exists.during(lately).includes(true);
  };
  return { kind: 'start', versions: versions.all.filter(isWanted) };
}

export function causesOf(ledger: Ledger, seen: Seen): Cause[] {
  const { input, at, createdAt } = seen;
  const tenant = tenantOfExecution(seen);
  const stamp = stampOf(input, tenant);
  // A deploy requests `/` of a server, and its release command has no arguments.
  if (stamp === undefined) return ['', '/'].includes(input) ? [causeOfStart(ledger, seen)] : [];
  const created = { from: (createdAt ?? 0) - CREATION_MS, until: at };
  const outcome = outcomeIn(input, tenant);
  if (outcome !== null)
    return destinationsOf(ledger, outcome, at).map((target) => ({
      kind: 'destination',
      versions: versionsOfRun(ledger, target, created, at),
    }));
  const isDue = (each: Binding): boolean =>
    each.kind === 'schedule' &&
    each.stamp === stamp &&
    (ledger.bindings.mayBeActive(each, created) || ledger.sentDuring(REPLAYS, created).length > 0);
  return [
    ...ledger.bindings.all
      .filter(isDue)
      .map(
        (schedule): Cause => ({ kind: 'schedule', versions: versionsOfRun(ledger, schedule, created, at) }),
      ),
    ...(ledger.orders.get(stamp) ?? [])
      .filter(({ fate, sent }) => fate !== 'refused' && sent.span.from < at)
      .map((order) => ({
        kind: order.kind,
        versions: versionsOf(ledger, order, at),
        secretFile: order.secretFile,
      })),
  ];
}
