/** Creates and removes queue triggers, and runs one consumer for each trigger in the table. */

import { isDeepStrictEqual } from 'node:util';
import { type Answer, conflict, fail, succeed, unprocessable } from '../../../../protocols/schema/outcome.ts';
import { ofTrigger, type Problem } from '../../../../protocols/schema/problem.ts';
import { holdsTriggers } from '../../../../protocols/schema/restoration.ts';
import type { QualifiedName } from '../../../../protocols/schema/tenant.ts';
import type { Trigger, TriggerSettings } from '../../../../protocols/schema/trigger.ts';
import type { Cancel } from '../../../base/lib/ports.ts';
import { TenantMutex } from '../../../base/lib/tenant-shares.ts';
import { type Credentials, reasonOf } from '../../../base/net/broker.ts';
import type { NodeStatusCache } from '../../../cluster/membership/node-status-cache.ts';
import { useOfTrigger } from '../../../cluster/state/outside-uses.ts';
import { limitRefusal } from '../../access/cluster-limits.ts';
import { type SecretService, STALE_KEY } from '../../access/secret-service.ts';
import { resolveFunction, unknownName } from '../../names.ts';
import { type Propose, unavailable } from '../../propose.ts';
import { type ConsumerDependencies, type ConsumerStatus, QueueConsumer } from './consumer.ts';

export interface TriggerRequest {
  readonly settings: TriggerSettings;
  readonly credentials: Credentials;
  readonly createdBy: string;
}

export interface TriggerView {
  readonly trigger: Trigger;
  /** The consumer's status; null on a node that is not master. */
  readonly status: ConsumerStatus | null;
}

export interface TriggerDependencies extends ConsumerDependencies {
  readonly statusCache: Pick<NodeStatusCache, 'get'>;
  readonly secretService: Pick<SecretService, 'seal' | 'open'>;
  readonly propose: Propose;
}

export class TriggerService {
  readonly #deps: TriggerDependencies;
  readonly #consumers = new Map<string, QueueConsumer>();
  readonly #stopping = new AbortController();
  readonly #creations = new TenantMutex();
  #unsubscribe: Cancel | null = null;

  constructor(dependencies: TriggerDependencies) {
    this.#deps = dependencies;
  }

  start(): void {
    this.#unsubscribe = this.#deps.stateStore.onApplied(({ type }) => {
      if (/^((trigger|restoration)-put|(trigger|tenant|task)-delete|feature-level)$/.test(type))
        this.#reconcile();
    });
    this.#reconcile();
  }

  stop(): void {
    this.#unsubscribe?.();
    this.#stopping.abort();
    for (const consumer of this.#consumers.values()) consumer.stop();
    this.#consumers.clear();
  }

  problems(): Problem[] {
    const all = this.#deps.stateStore.triggers.all();
    return all.flatMap((trigger) => ofTrigger(trigger.settings, this.view(trigger).status?.error));
  }

  view(trigger: Trigger): TriggerView {
    return { trigger, status: this.#consumers.get(trigger.id)?.status ?? null };
  }

  /** Creates a trigger. Repeating the request replaces the trigger's credentials. */
  async create({ settings, credentials, createdBy }: TriggerRequest): Promise<Answer<TriggerView>> {
    const { stateStore, secretService, propose, random, clock } = this.#deps;
    const valid = this.#validate(settings);
    if (!valid.ok) return valid;
    const existing = stateStore.triggers.named(settings);
    const reachable = await this.#probe(settings, credentials);
    if (!reachable.ok) return reachable;
    const id = existing?.id ?? random.id();
    const sealed = await secretService.seal(`trigger ${id}`, [
      { name: 'USERNAME', value: Buffer.from(credentials.username) },
      { name: 'PASSWORD', value: Buffer.from(credentials.password) },
    ]);
    if (!sealed.ok) return sealed;
    const login = { id, secrets: sealed.value, revision: (existing?.revision ?? 0) + 1 };
    const trigger = { settings, createdAtMs: clock.nowMs(), createdBy, ...existing, ...login };
    return this.#creations.take(settings.tenant, async () => {
      // Other triggers may have been created while the broker was tried.
      const full = existing ? null : limitRefusal(stateStore, 'triggers', settings.tenant);
      if (full !== null) return conflict(full);
      const outcome = await propose(
        existing ? { type: 'trigger-secrets', ...login } : { type: 'trigger-put', trigger },
      );
      if (!outcome.ok) return unavailable(outcome.error);
      if (outcome.value.ok) return succeed(this.view(trigger));
      if (outcome.value.code === 'STALE') return fail(STALE_KEY);
      return conflict(`another request changed trigger ${settings.name} or its function; try again`);
    });
  }

  async remove(name: QualifiedName): Promise<Answer<TriggerView>> {
    const trigger = this.#deps.stateStore.triggers.named(name);
    if (trigger === undefined) return unknownName('trigger', name);
    const view = this.view(trigger);
    const outcome = await this.#deps.propose({ type: 'trigger-delete', id: trigger.id });
    return outcome.ok ? succeed(view) : unavailable(outcome.error);
  }

  #validate(settings: TriggerSettings): Answer<unknown> {
    const { stateStore } = this.#deps;
    const existing = stateStore.triggers.named(settings);
    if (
      stateStore.eventSources.named(settings) ||
      (existing && !isDeepStrictEqual(existing.settings, settings))
    )
      return conflict(
        `trigger ${settings.name} exists with different settings; remove it first, or choose another name`,
      );
    const full = existing ? null : limitRefusal(stateStore, 'triggers', settings.tenant);
    if (full !== null) return conflict(full);
    return resolveFunction(stateStore, { tenant: settings.tenant, name: settings.functionName });
  }

  async #probe(settings: TriggerSettings, credentials: Credentials): Promise<Answer<void>> {
    const { signal } = this.#stopping;
    const { connectBroker, permitFor } = this.#deps;
    const access = { credentials: () => credentials, permit: () => permitFor(useOfTrigger(settings)) };
    try {
      await (await connectBroker(settings, access, signal)).check();
      return succeed(undefined);
    } catch (error) {
      if (signal.aborted) return unavailable({ code: 'NOT_LEADER', leader: null });
      return unprocessable(
        `the master cannot use queue ${settings.queue} at ${settings.url}: ${reasonOf(error)}`,
      );
    }
  }

  #reconcile(): void {
    const { triggers } = this.#deps.stateStore;
    if (holdsTriggers(this.#deps.stateStore)) return;
    for (const [id, consumer] of this.#consumers) {
      // The deletion of a function renames it in its triggers.
      if (triggers.get(id)?.settings.functionName === consumer.functionName) continue;
      consumer.stop();
      this.#consumers.delete(id);
    }
    for (const trigger of triggers.all()) {
      if (this.#consumers.has(trigger.id)) continue;
      const consumer = new QueueConsumer(trigger, this.#deps);
      this.#consumers.set(trigger.id, consumer);
      consumer.start();
    }
  }
}
