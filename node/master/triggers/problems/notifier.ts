/**
 * Tells webhooks of problems and their end, and sends heartbeats. There is no queue: the replicated state has what each
 * webhook was told, and the master sends the difference to what it finds. So a new master repeats at most the message
 * that was in flight, and a receiver that was down learns the present. A start is recorded as `unsure` before it is
 * sent, so that its end follows even if this master is replaced before it has recorded the delivery.
 */

import { hash } from 'node:crypto';
import pMap from 'p-map';
import {
  codesOf,
  keyOfProblem,
  keyOfSubject,
  type Problem,
  type ReportedProblem,
  unsure,
} from '../../../../protocols/schema/problem.ts';
import { type BackOffRange, backOff } from '../../../base/lib/back-off.ts';
import { pause } from '../../../base/lib/pause.ts';
import type { Cancel, Clock, Logger } from '../../../base/lib/ports.ts';
import type { StateStore } from '../../../cluster/state/state-store.ts';
import type { Propose } from '../../propose.ts';
import type { Delivery, WebhookSender } from '../webhook-sender.ts';
import { type ClusterName, messageOf, type Notification } from './messages.ts';
import {
  beyondShare,
  type Change,
  isStart,
  isUnsure,
  type Known,
  recordAfter,
  type Step,
  stepsOf,
} from './steps.ts';
import { ProblemTracker } from './tracker.ts';

export const PERIOD_MS = 10_000;
export const HEARTBEAT_MS = 60_000;
/** The next request goes with the tick that is nearest to a minute later. */
const MINUTE_PAUSE_MS = HEARTBEAT_MS - PERIOD_MS / 2;
/** With longer pauses, a receiver that has just come back would not hear of an outage within two minutes. */
const RETRY: BackOffRange = { firstMs: PERIOD_MS / 2, longestMs: MINUTE_PAUSE_MS };
export const WARNED_FAILURES = 3;
/** The commits in progress for one message. */
const COMMITS = 16;
/** A master whose log is stuck must still be able to say so. */
const WRITE_AHEAD_MS = PERIOD_MS / 2;
const WITHOUT_CAUSE = 'the receiver did not take the message with its cause';

export interface ProblemNotifierDependencies {
  readonly stateStore: Pick<StateStore, 'webhooks'>;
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

/** What only this master knows of a webhook. */
interface Memory {
  /** When it may get its next request, which is never while it has one in flight. */
  atMs: number;
  failures: number;
  /** The first problem of each message that has failed. The latest failure is last. */
  failed: readonly string[];
  /** What it was told beyond the room in the log, by `keyOfSubject`. */
  readonly unrecorded: Map<string, ReportedProblem>;
  /** The starts that this master has recorded as `unsure` and not delivered, by `keyOfProblem`. They need no end. */
  readonly unsent: Map<string, Pick<Problem, 'code' | 'subject'>>;
}

export class ProblemNotifier {
  readonly #deps: ProblemNotifierDependencies;
  readonly #tracker = new ProblemTracker();
  readonly #memories = new Map<string, Memory>();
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
    const names = [...this.#memories].flatMap(([id, { failures }]) =>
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
    for (const id of this.#memories.keys()) if (!stateStore.webhooks.get(id)) this.#memories.delete(id);
    for (const { id, events } of webhooks) if (events === 'heartbeat') void this.#serve(id);
    if (this.#isSearching) return;
    this.#isSearching = true;
    try {
      await search();
      const reported = webhooks
        .flatMap(({ id }) => [...this.#knownBy(id).values()])
        .flatMap((each) => codesOf(each).map((code) => keyOfProblem({ code, subject: each.subject })));
      this.#tracker.observe(problems(), clock.monotonicMs(), new Set(reported));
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
    const memory = this.#memoryOf(id);
    if (startedAtMs < memory.atMs || this.#deps.isSilent?.()) return;
    memory.atMs = Number.POSITIVE_INFINITY;
    const isHeartbeat = stateStore.webhooks.get(id)?.webhook.events === 'heartbeat';
    const isDone = await (isHeartbeat ? this.#announce(id, 'heartbeat') : this.#catchUp(id));
    const pauseMs = isHeartbeat ? MINUTE_PAUSE_MS : 0;
    memory.atMs = startedAtMs + (isDone ? pauseMs : backOff(RETRY, memory.failures));
    memory.failures = isDone ? 0 : memory.failures + 1;
  }

  /** Returns false after a failure. */
  async #catchUp(id: string): Promise<boolean> {
    const { stateStore, clock } = this.#deps;
    const untilMs = clock.monotonicMs() + PERIOD_MS;
    const state = stateStore.webhooks.get(id);
    if (state === undefined) return true;
    if (state.lastSentAtMs === null && !(await this.#announce(id, 'webhook.created'))) return false;
    const { failed, unsent } = this.#memoryOf(id);
    for (const [key, change] of unsent) {
      if (!this.#tracker.hasEnded(change.subject, change.code)) continue;
      if (!(await this.#amend(id, recordAfter(this.#knownBy(id), change)))) return false;
      unsent.delete(key);
    }
    // A message that keeps failing must not block the others.
    const rankOf = ([first]: Step): number => failed.indexOf(keyOfProblem(first));
    const steps = stepsOf(state.webhook, this.#knownBy(id), this.#tracker).sort(
      (a, b) => rankOf(a) - rankOf(b),
    );
    const due = new Set(steps.map(([first]) => keyOfProblem(first)));
    for (const [at, step] of steps.entries()) {
      // The next tick plans again, so that a slow receiver does not get a new problem behind all old ones.
      if (at > 0 && clock.monotonicMs() >= untilMs) return true;
      if (await this.#tell(id, step, at > 0)) continue;
      const key = keyOfProblem(step[0]);
      this.#memoryOf(id).failed = [...failed.filter((each) => each !== key && due.has(each)), key];
      return false;
    }
    this.#memoryOf(id).failed = [];
    return true;
  }

  #memoryOf(id: string): Memory {
    return this.#memories.getOrInsert(id, {
      atMs: 0,
      failures: 0,
      failed: [],
      unrecorded: new Map(),
      unsent: new Map(),
    });
  }

  #knownBy(id: string): Known {
    const { reported = [] } = this.#deps.stateStore.webhooks.get(id) ?? {};
    const recorded = reported.map((each) => [keyOfSubject(each.subject), each] as const);
    return new Map([...recorded, ...this.#memoryOf(id).unrecorded]);
  }

  async #announce(id: string, type: 'webhook.created' | 'heartbeat'): Promise<boolean> {
    return (await this.#send(id, { type }, [])) === 'delivered' && this.#record(id, null);
  }

  /** @param isUp whether the receiver has just taken another message, so that a failure may be due to the text */
  async #tell(id: string, step: Step, isUp: boolean): Promise<boolean> {
    const { stateStore, explain } = this.#deps;
    const { unrecorded, unsent } = this.#memoryOf(id);
    const known = this.#knownBy(id);
    const records = step.map((change) => recordAfter(known, change));
    const added = step.flatMap(({ subject }) => (known.has(keyOfSubject(subject)) ? [] : subject));
    const excess = new Set(beyondShare(stateStore.webhooks.get(id)?.reported ?? [], added));
    const hasRoom = ({ subject }: Pick<Change, 'subject'>): boolean =>
      !excess.has(subject) && !unrecorded.has(keyOfSubject(subject));
    await this.#writeAhead(id, step.filter(isStart).filter(hasRoom), known);
    const [first] = step;
    const others = step.slice(1).map(({ subject }) => subject);
    const start = (problem: Problem): Promise<Delivery> =>
      this.#send(id, { type: 'problem.started', problem, others, unrecorded: excess.size }, records);
    const lasting = records[0]?.causes.length ?? 0;
    let delivery = await (isStart(first)
      ? start(await explain(first))
      : this.#send(id, { type: 'problem.ended', ...first, others, lasting }, records));
    if (isStart(first) && (delivery === 'refused' || (delivery === 'failed' && isUp)))
      delivery = await start({ ...first, details: `${first.code}; ${WITHOUT_CAUSE}` });
    if (delivery !== 'delivered') return false;

    for (const change of step) unsent.delete(keyOfProblem(change));
    const stored = records.filter((record) => {
      if (hasRoom(record)) return true;
      const key = keyOfSubject(record.subject);
      if (record.causes.length > 0) unrecorded.set(key, record);
      else unrecorded.delete(key);
      return false;
    });
    const commit = (record: ReportedProblem | null): Promise<boolean> => this.#record(id, record);
    return (await pMap(stored.length > 0 ? stored : [null], commit, { concurrency: COMMITS })).every(Boolean);
  }

  async #writeAhead(id: string, starts: readonly Problem[], known: Known): Promise<void> {
    const added = starts.filter((start) => !isUnsure(known, start));
    const { unsent } = this.#memoryOf(id);
    for (const { subject, code } of added) unsent.set(keyOfProblem({ subject, code }), { subject, code });
    const write = (start: Problem): Promise<boolean> =>
      this.#amend(id, recordAfter(known, start, unsure(start.code)));
    const done = new AbortController();
    const written = pMap(added, write, { concurrency: COMMITS }).finally(() => done.abort());
    await Promise.race([written, pause(this.#deps.clock, WRITE_AHEAD_MS, done.signal)]);
  }

  async #send(
    id: string,
    notification: Notification,
    records: readonly ReportedProblem[],
  ): Promise<Delivery> {
    const { stateStore, sender, clock } = this.#deps;
    const state = stateStore.webhooks.get(id);
    if (state === undefined || this.#cancel === null) return 'failed';
    const { webhook, lastSentAtMs } = state;
    // A message that is sent again has the same id.
    const messageId = hash('sha256', JSON.stringify([id, lastSentAtMs, records])).slice(0, 32);
    const message = messageOf(notification, webhook.format ?? 'json', this.#deps.cluster(), clock.nowMs());
    return sender.notify(webhook, messageId, message);
  }

  /** Changes a record without a message, so the time of the last message stays. */
  #amend(id: string, problem: ReportedProblem): Promise<boolean> {
    return this.#record(id, problem, this.#deps.stateStore.webhooks.get(id)?.lastSentAtMs ?? 0);
  }

  async #record(
    id: string,
    problem: ReportedProblem | null,
    atMs = this.#deps.clock.nowMs(),
  ): Promise<boolean> {
    const outcome = await this.#deps.propose({ type: 'webhook-notified', id, atMs, problem });
    return outcome.ok && outcome.value.ok;
  }
}
