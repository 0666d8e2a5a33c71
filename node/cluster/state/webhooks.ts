/** The table of webhooks, and the events that are pending for each. */

import type { Command } from '../../../protocols/schema/command.ts';
import { keyOfSubject, MAX_REPORTED_PROBLEMS } from '../../../protocols/schema/problem.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import { isWithin, tenantOf } from '../../../protocols/schema/tenant.ts';
import { MAX_PENDING_EVENTS, type Webhook, type WebhookState } from '../../../protocols/schema/webhook.ts';
import { hasFeature } from './levels.ts';
import type { RowOf } from './snapshot.ts';
import type { Table } from './table.ts';

/** The pending events change with every finished run, so they are mutated in place. */
type Entry = Omit<WebhookState, 'pending'> & { readonly pending: Map<string, number> };

const toState = ({ pending, ...state }: Entry): WebhookState => ({
  ...state,
  pending: Array.from(pending, ([runId, endedAtMs]) => ({ runId, endedAtMs })),
});

/**
 * Whether a webhook gets the events of this tenant and function. A tenant's webhook also covers sub-tenants,
 * unless the webhook names a function, because a function name belongs to one tenant.
 */
export function receives(webhook: Webhook, tenant: string, functionName: string | undefined): boolean {
  if (webhook.functionName === null) return webhook.tenant === undefined || isWithin(tenant, webhook.tenant);
  return webhook.functionName === functionName && (webhook.tenant === undefined || webhook.tenant === tenant);
}

export class WebhookTable implements Table {
  readonly rowTypes = ['webhook', 'webhook-events'] as const;
  /** By id, oldest first. */
  readonly #entries = new Map<string, Entry>();

  get isEmpty(): boolean {
    return this.#entries.size === 0;
  }
  /** Oldest first. */
  all(): readonly WebhookState[] {
    return Array.from(this.#entries.values(), toState);
  }
  /** Returns a webhook's state without the pending events, which are expensive to copy. */
  get(id: string): Omit<WebhookState, 'pending'> | undefined {
    return this.#entries.get(id);
  }
  /** When the run of each pending event ended, by run id, oldest first. The map follows later changes. */
  pendingOf(id: string): ReadonlyMap<string, number> {
    return this.#entries.get(id)?.pending ?? new Map();
  }
  definitions(): readonly Webhook[] {
    return Array.from(this.#entries.values(), ({ webhook }) => webhook);
  }

  /** Adds a webhook. Returns false if its id is taken, or if its name is taken in its tenant. */
  put(webhook: Webhook): boolean {
    const isTaken = [...this.#entries.values()].some(
      (entry) =>
        (entry.webhook.name === webhook.name && tenantOf(entry.webhook) === tenantOf(webhook)) ||
        entry.webhook.id === webhook.id,
    );
    if (!isTaken)
      this.#entries.set(webhook.id, { webhook, pending: new Map(), lastSentAtMs: null, lastGivenUp: null });
    return !isTaken;
  }

  /** Replaces the secrets with copies that are sealed under the current key. Returns false for an unknown id. */
  seal({ id, secrets, url }: Extract<Command, { type: 'webhook-secrets' }>): boolean {
    const entry = this.#entries.get(id);
    // A rotation that began before the address was sealed would drop it.
    if (entry && secrets.length >= entry.webhook.secrets.length)
      this.#entries.set(id, { ...entry, webhook: { ...entry.webhook, secrets, ...(url && { url }) } });
    return entry !== undefined;
  }

  delete(id: string): boolean {
    return this.#entries.delete(id);
  }

  /** Queues the event for a finished run. Benchmarks, builds and speculative attempts produce no event. */
  onRunFinished({ spec, finishedAtMs }: Run, functionName: string | undefined, keepsAll: boolean): void {
    if (spec.purpose !== 'run' || spec.rivalOf !== undefined) return;
    for (const { webhook, pending } of this.#entries.values()) {
      if (webhook.events !== undefined || !receives(webhook, tenantOf(spec), functionName)) continue;
      pending.set(spec.id, finishedAtMs ?? 0);
      if (keepsAll) continue;
      const [oldest] = pending.keys();
      if (oldest !== undefined && pending.size > MAX_PENDING_EVENTS) pending.delete(oldest);
    }
  }

  /** Removes an event that was delivered or dropped. Returns false if it is not pending. */
  settle({ id, runId, atMs, failure }: Extract<Command, { type: 'webhook-settle' }>): boolean {
    const entry = this.#entries.get(id);
    if (!entry?.pending.delete(runId)) return false;
    const changes =
      failure === null ? { lastSentAtMs: atMs } : { lastGivenUp: { runId, atMs, reason: failure } };
    this.#entries.set(id, { ...entry, ...changes });
    return true;
  }

  /** Records a delivered notification. Returns false for an unknown id. */
  notified({ id, atMs, problem }: Extract<Command, { type: 'webhook-notified' }>): boolean {
    const entry = this.#entries.get(id);
    if (entry === undefined) return false;
    const key = problem && keyOfSubject(problem.subject);
    const others = (entry.reported ?? []).filter(({ subject }) => keyOfSubject(subject) !== key);
    const reported = problem?.causes.length ? [...others, problem].slice(0, MAX_REPORTED_PROBLEMS) : others;
    this.#entries.set(id, { ...entry, lastSentAtMs: atMs, reported });
    return true;
  }

  /** The webhooks for problems and heartbeats. */
  forNotifications(): Omit<WebhookState, 'pending'>[] {
    return [...this.#entries.values()].filter(({ webhook }) => webhook.events !== undefined);
  }

  /** Pending events get their own snapshot rows, except at feature level 1, whose nodes cannot read such rows. */
  *rows(featureLevel: number): Generator<RowOf<'webhook' | 'webhook-events'>> {
    const splits = hasFeature(featureLevel, 'runHistory');
    for (const state of this.all()) {
      yield { type: 'webhook', state: splits ? { ...state, pending: [] } : state };
      for (let at = 0; splits && at < state.pending.length; at += MAX_PENDING_EVENTS)
        yield {
          type: 'webhook-events',
          id: state.webhook.id,
          pending: state.pending.slice(at, at + MAX_PENDING_EVENTS),
        };
    }
  }

  restore(row: RowOf<'webhook' | 'webhook-events'>): void {
    if (row.type === 'webhook') this.#entries.set(row.state.webhook.id, { ...row.state, pending: new Map() });
    const { id, pending } = row.type === 'webhook' ? { ...row.state, id: row.state.webhook.id } : row;
    for (const { runId, endedAtMs } of pending) this.#entries.get(id)?.pending.set(runId, endedAtMs);
  }

  clear(): void {
    this.#entries.clear();
  }

  toJSON(): unknown {
    return this.all();
  }
}
