/** Decides which messages bring a webhook up to date, and which of their problems the log records. Pure. */
import {
  codesOf,
  keyOfProblem,
  keyOfSubject,
  MAX_CAUSES,
  MAX_REPORTED_PROBLEMS,
  type Problem,
  type ReportedProblem,
  type Subject,
  unsure,
} from '../../../../protocols/schema/problem.ts';
import { topTenantOf } from '../../../../protocols/schema/tenant.ts';
import type { Webhook } from '../../../../protocols/schema/webhook.ts';
import { NO_TENANT, selectByWeight, TenantPool } from '../../../base/lib/tenant-shares.ts';
import { receives } from '../../../cluster/state/webhooks.ts';
import type { ProblemTracker } from './tracker.ts';

/** The tenants' share of the recorded subjects. With its reserve, it leaves 100 for the cluster and its nodes. */
export const TENANTS_SUBJECTS = 675;
/** More causes of one kind in one tenant, or more tenants with one kind of problem, are told in one message. */
export const MAX_SEPARATE = 5;
const MAX_PER_MESSAGE = 1_000;

/** What a webhook has been told, by `keyOfSubject`. */
export type Known = ReadonlyMap<string, ReportedProblem>;

/** The start of a problem has its `details`, and the end has none. */
export type Change = Problem | Pick<Problem, 'code' | 'subject'>;
/** The changes of one message. They have one code, and all are starts or all are ends. */
export type Step = readonly [Change, ...Change[]];

export const isStart = (change: Change): change is Problem => 'details' in change;

const ownerOf = ({ subject }: Pick<Change, 'subject'>): string => subject.tenant ?? NO_TENANT;

const isFor = (webhook: Webhook, { subject, functionName }: Problem): boolean =>
  subject.tenant === null ? webhook.tenant === undefined : receives(webhook, subject.tenant, functionName);

function causesOf(known: Known, subject: Subject): Problem['code'][] {
  const record = known.get(keyOfSubject(subject));
  return record ? codesOf(record) : [];
}

export const isUnsure = (known: Known, { subject, code }: Change): boolean =>
  known.get(keyOfSubject(subject))?.causes.includes(unsure(code)) ?? false;

/** Returns what the webhook knows of the subject after the change, or with `cause` in place of its start. */
export function recordAfter(known: Known, change: Change, cause: string = change.code): ReportedProblem {
  const { subject } = change;
  const others = causesOf(known, subject)
    .filter((code) => code !== change.code)
    .map((code) => (isUnsure(known, { subject, code }) ? unsure(code) : code));
  return { subject, causes: isStart(change) ? [...others, cause] : others };
}

function startsOf(webhook: Webhook, known: Known, tracker: ProblemTracker): Problem[] {
  const told = new Map(known);
  return tracker.confirmed.filter((problem) => {
    if (!isFor(webhook, problem)) return false;
    const causes = causesOf(told, problem.subject);
    if (causes.includes(problem.code) ? !isUnsure(told, problem) : causes.length === MAX_CAUSES) return false;
    // The next success may end a problem that the webhook has missed so far.
    if (problem.isTentative && !problem.isWithoutSuccess) return false;
    told.set(keyOfSubject(problem.subject), recordAfter(told, problem));
    return true;
  });
}

function endsOf(known: Known, tracker: ProblemTracker): Change[] {
  const keyOf = ({ kind, tenant }: Subject): string => `${kind} ${tenant}`;
  const lasting = Map.groupBy(tracker.lasting, ({ subject }) => keyOf(subject));
  // An earlier release stored texts and no ids. Such a record lasts while its object has a problem.
  const continues = (subject: Subject, code: string): boolean =>
    subject.id === undefined &&
    (lasting.get(keyOf(subject)) ?? []).some(
      (each) =>
        (each.code === code || code === 'other') && each.subject.name === (subject.name ?? each.subject.name),
    );
  return [...known.values()].flatMap(({ subject, causes }) =>
    codesOf({ subject, causes })
      .filter((code) => tracker.hasEnded(subject, code) && !continues(subject, code))
      .map((code) => ({ code, subject })),
  );
}

const groups = <Item>(items: readonly Item[], keyOf: (item: Item) => unknown): Item[][] => [
  ...Map.groupBy(items, keyOf).values(),
];

const joined = (parts: Change[][]): Change[][] => (parts.length > MAX_SEPARATE ? [parts.flat()] : parts);

/** Ends, and the problems of nodes, do not show whether they have one cause. */
const causeOf = (change: Change): string =>
  isStart(change) && change.subject.tenant !== null
    ? JSON.stringify([change.subject.tenant, change.functionName, change.runId, change.details])
    : keyOfProblem(change);

function messagesOf(changes: readonly Change[]): Step[] {
  const messages = groups(changes, ({ code }) => code).flatMap((ofCode) => {
    const byTenant = groups(ofCode, (change) => topTenantOf(ownerOf(change)));
    return byTenant.length > MAX_SEPARATE
      ? [selectByWeight(ofCode, ofCode.length, ownerOf)]
      : byTenant.flatMap((own) => joined(groups(own, causeOf)));
  });
  const parts = messages.flatMap((all) => [
    ...Map.groupBy(all, (_, at) => Math.floor(at / MAX_PER_MESSAGE)).values(),
  ]) as [Change, ...Change[]][];
  return selectByWeight(parts, parts.length, ([first]) => ownerOf(first));
}

/** Starts go before ends, and tenants take turns. */
export const stepsOf = (webhook: Webhook, known: Known, tracker: ProblemTracker): Step[] => [
  ...messagesOf(startsOf(webhook, known, tracker)),
  ...messagesOf(endsOf(known, tracker)),
];

/**
 * Returns the subjects that the log has no room for. Each kind of subject counts like a sub-tenant, so that a tenant's
 * domains leave room for its functions.
 */
export function beyondShare(reported: readonly ReportedProblem[], added: readonly Subject[]): Subject[] {
  const pool = new TenantPool(TENANTS_SUBJECTS);
  const holderOf = ({ tenant, kind }: Subject): string => `${tenant}.${kind}`;
  for (const { subject } of reported) if (subject.tenant !== null) pool.add(holderOf(subject), 1);
  let free = MAX_REPORTED_PROBLEMS - reported.length;
  return added.filter((subject) => {
    if (free === 0 || (subject.tenant !== null && pool.remaining(holderOf(subject)) <= 0)) return true;
    if (subject.tenant !== null) pool.add(holderOf(subject), 1);
    free -= 1;
    return false;
  });
}
