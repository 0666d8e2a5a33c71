/**
 * Tells webhooks of problems and their end, and sends heartbeats. There is no queue: the replicated state has what each
 * webhook was told, and the master sends the difference to what it finds. So a new master repeats at most the message
 * that was in flight, and a receiver that was down learns the present.
 */

import { hash } from 'node:crypto';
import { supports } from '../../../../protocols/schema/features.ts';
import {
  codesOf,
  keyOfProblem,
  keyOfSubject,
  MAX_CAUSES,
  MAX_REPORTED_PROBLEMS,
  NEWER_KINDS,
  type Problem,
  type ReportedProblem,
} from '../../../../protocols/schema/problem.ts';
import type { Webhook, WebhookState } from '../../../../protocols/schema/webhook.ts';
import { type BackOffRange, backOff } from '../../../base/lib/back-off.ts';
import type { Cancel, Clock, Logger } from '../../../base/lib/ports.ts';
import type { StateStore } from '../../../cluster/state/state-store.ts';
import { receives } from '../../../cluster/state/webhooks.ts';
import type { Propose } from '../../propose.ts';
import type { WebhookSender } from '../webhook-sender.ts';
import { type ClusterName, messageOf, type Notification } from './messages.ts';
import { ProblemTracker } from './tracker.ts';

export const PERIOD_MS = 10_000;
export const HEARTBEAT_MS = 60_000;
/** The next request goes with the tick that is nearest to a minute later. */
const MINUTE_PAUSE_MS = HEARTBEAT_MS - PERIOD_MS / 2;
/** With longer pauses, a receiver that has just come back would not hear of an outage within two minutes. */
const RETRY: BackOffRange = { firstMs: PERIOD_MS / 2, longestMs: MINUTE_PAUSE_MS };
export const WARNED_FAILURES = 3;
/** The tenants' problems leave room for this many of the cluster and its nodes. */
export const RESERVED_SUBJECTS = 100;

export interface ProblemNotifierDependencies {
  readonly stateStore: Pick<StateStore, 'webhooks' | 'featureLevel'>;
  /** Brings `problems` up to date. */
  readonly search: () => Promise<void>;
  readonly problems: () => readonly Problem[];
  /** Returns a problem as a receiver may see it. */
  readonly explain: (problem: Problem) => Promise<Problem>;
  readonly cluster: () => ClusterName;
  readonly sender: Pick<WebhookSender, 'notify'>;
  /** A restored copy must not tell the original's monitors that the original is up, or that it has problems. */
  readonly isSilent?: () => boolean;
  readonly propose: Propose;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Step {
  readonly notification: Notification;
  /** What the webhook knows afterwards. */
  readonly problem: ReportedProblem | null;
}

const isFor = (webhook: Webhook, { subject, functionName }: Problem): boolean =>
  subject.tenant === null ? webhook.tenant === undefined : receives(webhook, subject.tenant, functionName);

function nextStep(
  { webhook, reported = [], lastSentAtMs }: Omit<WebhookState, 'pending'>,
  tracker: ProblemTracker,
): Step | null {
  if (lastSentAtMs === null) return { notification: { type: 'webhook.created' }, problem: null };
  const known = new Map(reported.map((each) => [keyOfSubject(each.subject), codesOf(each)]));
  const confirmed = tracker.confirmed.filter((each) => isFor(webhook, each));
  for (const problem of confirmed) {
    const { subject, code } = problem;
    const causes = known.get(keyOfSubject(subject)) ?? [];
    const limit = MAX_REPORTED_PROBLEMS - (subject.tenant === null ? 0 : RESERVED_SUBJECTS);
    const hasRoom = causes.length > 0 ? causes.length < MAX_CAUSES : known.size < limit;
    // The next success may end a problem that the webhook has missed so far.
    if (hasRoom && !causes.includes(code) && (!problem.isTentative || problem.isWithoutSuccess))
      return {
        notification: { type: 'problem.started', problem },
        problem: { subject, causes: [...causes, code] },
      };
  }
  for (const record of reported) {
    const { subject } = record;
    const causes = codesOf(record);
    // An earlier release stored texts and no ids. Such a record lasts while its object has a problem.
    const continues = (code: string): boolean =>
      tracker.lasting.some(
        (each) =>
          (each.code === code || code === 'other') &&
          subject.id === undefined &&
          each.subject.kind === subject.kind &&
          each.subject.tenant === subject.tenant &&
          each.subject.name === (subject.name ?? each.subject.name),
      );
    const code = causes.find((each) => tracker.hasEnded(subject, each) && !continues(each));
    if (code !== undefined) {
      const others = causes.filter((each) => each !== code);
      return {
        notification: { type: 'problem.ended', subject, code, others: others.length },
        problem: { subject, causes: others },
      };
    }
  }
  return null;
}

/** Returns a problem as the log can record it, if it can. */
function storable(problem: Problem, featureLevel: number): Problem[] {
  if (supports(featureLevel, 'problemCodes')) return [problem];
  const { id: _, ...subject } = problem.subject;
  return NEWER_KINDS.some((kind) => kind === subject.kind) ? [] : [{ ...problem, subject }];
}

export class ProblemNotifier {
  readonly #deps: ProblemNotifierDependencies;
  readonly #tracker = new ProblemTracker();
  /** When each webhook may get its next request, which is never while it has one in flight. */
  readonly #turns = new Map<string, { readonly atMs: number; readonly failures: number }>();
  #isSearching = false;
  #cancel: Cancel | null = null;

  constructor(dependencies: ProblemNotifierDependencies) {
    this.#deps = dependencies;
  }

  start(): void {
    this.#cancel = this.#deps.clock.every(PERIOD_MS, () => void this.#tick());
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = null;
  }

  get healthWarning(): string | null {
    const names = [...this.#turns].flatMap(([id, { failures }]) =>
      failures >= WARNED_FAILURES ? (this.#deps.stateStore.webhooks.get(id)?.webhook.name ?? []) : [],
    );
    return names.length === 0
      ? null
      : `a webhook for problems or heartbeats takes no messages (${names.slice(0, 3).join(', ')}): "fsched webhook list" shows why`;
  }

  /** The problems that a webhook would hear of, as of the latest search. */
  get confirmed(): readonly Problem[] {
    return this.#tracker.confirmed;
  }

  async #tick(): Promise<void> {
    const { stateStore, search, problems, clock, logger } = this.#deps;
    const webhooks = stateStore.webhooks.forNotifications().map(({ webhook }) => webhook);
    for (const id of this.#turns.keys()) if (!stateStore.webhooks.get(id)) this.#turns.delete(id);
    for (const { id, events } of webhooks) if (events === 'heartbeat') void this.#serve(id);
    if (this.#isSearching) return;
    this.#isSearching = true;
    try {
      await search();
      const reported = stateStore.webhooks
        .forNotifications()
        .flatMap((state) => state.reported ?? [])
        .flatMap((each) => codesOf(each).map((code) => keyOfProblem({ code, subject: each.subject })));
      this.#tracker.observe(
        problems().flatMap((each) => storable(each, stateStore.featureLevel)),
        clock.monotonicMs(),
        new Set(reported),
      );
      for (const { id, events } of webhooks) if (events === 'problems') void this.#serve(id);
    } catch (err) {
      if (this.#cancel !== null) logger.warn({ err }, 'the search for problems failed');
    } finally {
      this.#isSearching = false;
    }
  }

  async #serve(id: string): Promise<void> {
    const { stateStore, clock } = this.#deps;
    const startedAtMs = clock.monotonicMs();
    const { atMs = startedAtMs, failures = 0 } = this.#turns.get(id) ?? {};
    if (startedAtMs < atMs || this.#deps.isSilent?.()) return;
    this.#turns.set(id, { atMs: Number.POSITIVE_INFINITY, failures });
    const isHeartbeat = stateStore.webhooks.get(id)?.webhook.events === 'heartbeat';
    const isDone = await (isHeartbeat
      ? this.#send(id, { notification: { type: 'heartbeat' }, problem: null })
      : this.#catchUp(id));
    const pauseMs = isHeartbeat ? MINUTE_PAUSE_MS : 0;
    this.#turns.set(id, {
      atMs: startedAtMs + (isDone ? pauseMs : backOff(RETRY, failures)),
      failures: isDone ? 0 : failures + 1,
    });
  }

  /** Returns false after a failure. */
  async #catchUp(id: string): Promise<boolean> {
    for (;;) {
      const state = this.#deps.stateStore.webhooks.get(id);
      const step = state && nextStep(state, this.#tracker);
      if (!step) return true;
      if (!(await this.#send(id, step))) return false;
    }
  }

  async #send(id: string, { notification: plain, problem }: Step): Promise<boolean> {
    const { stateStore, sender, propose, explain, clock } = this.#deps;
    const notification = 'problem' in plain ? { ...plain, problem: await explain(plain.problem) } : plain;
    const state = stateStore.webhooks.get(id);
    if (state === undefined || this.#cancel === null) return false;
    const { webhook, lastSentAtMs } = state;
    // A message that is sent again has the same id.
    const messageId = hash('sha256', JSON.stringify([id, lastSentAtMs, problem])).slice(0, 32);
    const message = messageOf(notification, webhook.format ?? 'json', this.#deps.cluster(), clock.nowMs());
    if (!(await sender.notify(webhook, messageId, message))) return false;
    const outcome = await propose({ type: 'webhook-notified', id, atMs: clock.nowMs(), problem });
    return outcome.ok && outcome.value.ok;
  }
}
