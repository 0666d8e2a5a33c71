/** Creates, changes and deletes tenants, and reports their usage. */

import { isDeepStrictEqual } from 'node:util';
import { type Answer, badRequest, conflict, succeed } from '../../../protocols/schema/outcome.ts';
import { isRehearsal } from '../../../protocols/schema/restoration.ts';
import {
  DEFAULT_TENANT,
  isWithin,
  lineageOf,
  NO_LIMITS,
  type Tenant,
  tenantOf,
} from '../../../protocols/schema/tenant.ts';
import { TenantMutex } from '../../base/lib/tenant-shares.ts';
import { parseNetworkRule } from '../../base/net/network-rules.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { dayOf } from '../../cluster/state/tenants.ts';
import type { ServiceDependencies } from '../cluster/feature-level.ts';
import { unavailable } from '../propose.ts';
import { storedBytes, storedBytesIn } from './storage-quota.ts';
import { isTenant, unknownTenant } from './tenants.ts';

/** A tenant and its usage, including that of its sub-tenants. */
export interface TenantView {
  readonly tenant: Tenant;
  readonly running: number;
  readonly ways: number;
  readonly queued: number;
  readonly storedBytes: number;
  readonly endedRuns: number;
  readonly calls: number;
  readonly callMs: number;
  readonly cpuMs: number;
  readonly wayMs: number;
  readonly wayMsToday: number;
}

export interface TenantSettings extends Pick<Tenant, 'weight' | 'limits' | 'retention' | 'stage'> {
  /** Null removes the network rules. If absent, they are unchanged. */
  readonly network?: Tenant['network'] | null;
}

/** The tenant limit bounds the work of the scheduler, which compares all tenants whenever capacity becomes free. */
export const MAX_TENANTS = 1_000;

export interface TenantServiceDependencies extends ServiceDependencies {
  readonly scheduler: {
    usageOf(tenant: string): Pick<TenantView, 'running' | 'ways' | 'queued' | 'wayMsToday'>;
  };
}

export class TenantService {
  readonly #deps: TenantServiceDependencies;
  readonly #turns = new TenantMutex();

  constructor(dependencies: TenantServiceDependencies) {
    this.#deps = dependencies;
  }

  /** Lists the tenants by name, including the default tenant. */
  list(): readonly TenantView[] {
    const { tenants } = this.#deps.stateStore;
    const known = tenants.all();
    const first = tenants.get(DEFAULT_TENANT) === undefined ? [IMPLICIT_DEFAULT_TENANT] : [];
    const bytesOf = storedBytesIn(this.#deps.stateStore);
    return [...first, ...known].map((tenant) => this.#view(tenant, bytesOf(tenant.name)));
  }

  /** Changes take turns, because each counts the tenants, and keeps the settings that it does not name. */
  put(name: string, settings: TenantSettings): Promise<Answer<TenantView>> {
    return this.#turns.take(name, () => this.#put(name, settings));
  }

  /**
   * Creates a tenant, or changes only its stage.
   * @param stageOf decides in the tenant's turn. The tenant stays as it is if its stage does.
   */
  ensure(
    name: string,
    stageOf: (known: Tenant | undefined) => Answer<Tenant['stage']>,
  ): Promise<Answer<unknown>> {
    return this.#turns.take(name, async () => {
      const known = this.#deps.stateStore.tenants.get(name);
      const stage = stageOf(known);
      if (!stage.ok || (known && isDeepStrictEqual(known.stage, stage.value))) return stage;
      const { weight, limits } = known ?? IMPLICIT_DEFAULT_TENANT;
      return this.#put(name, { weight, limits, ...(stage.value && { stage: stage.value }) });
    });
  }

  async #put(name: string, { network: rules, ...wanted }: TenantSettings): Promise<Answer<TenantView>> {
    const { stateStore, propose, clock } = this.#deps;
    const { tenants } = stateStore;
    const [missingParent] = lineageOf(name).filter(
      (part) => part !== name && tenants.get(part) === undefined,
    );
    if (missingParent !== undefined)
      return conflict(`the parent tenant ${missingParent} of ${name} does not exist: create it first`);
    const known = tenants.get(name);
    if (known === undefined && tenants.all().length >= MAX_TENANTS)
      return conflict(`the cluster has reached the limit of ${MAX_TENANTS} tenants; delete one first`);
    const invalid = rules?.map(parseNetworkRule).find((parsed) => !parsed.ok);
    if (invalid !== undefined) return badRequest(invalid.error);
    const cleared = known === undefined ? await this.#removeDependents(name) : null;
    if (cleared?.ok === false) return cleared;
    // A request may leave out the retention settings. Keep the stored ones, because a reset could delete results.
    // The same goes for network rules, whose removal would open the network.
    const { network: stored, ...kept } = tenants.get(name) ?? { createdAtMs: clock.nowMs() };
    const initial = known === undefined && isRehearsal(stateStore) && !name.includes('.') ? [] : undefined;
    const network = rules === undefined ? (stored ?? initial) : rules;
    const tenant: Tenant = { ...kept, name, ...wanted, ...(network && { network: [...new Set(network)] }) };
    const outcome = await propose({ type: 'tenant-put', tenant });
    if (!outcome.ok) return unavailable(outcome.error);
    if (outcome.value.ok) return succeed(this.#view(tenant, storedBytes(stateStore, name)));
    return conflict(
      `a deleted tenant ${name} left tasks, or runs that unfinished runs depend on: delete the tasks and let the runs finish first`,
    );
  }

  async delete(name: string): Promise<Answer<void>> {
    const outcome = await this.#deps.propose({ type: 'tenant-delete', name });
    if (!outcome.ok) return unavailable(outcome.error);
    if (!outcome.value.ok && outcome.value.code === 'IN_USE')
      return conflict(describeUse(this.#deps.stateStore, name));
    const cleared = await this.#removeDependents(name);
    return outcome.value.ok || !cleared.ok ? cleared : unknownTenant(name);
  }

  /**
   * Removes a tenant's tokens, webhooks, schedules and blocks, so that a later tenant with the same name does not
   * inherit them. The removals are separate log entries, which a change of master can lose. This method is therefore
   * called again when the deletion is retried, and before the name is reused.
   */
  async #removeDependents(name: string): Promise<Answer<void>> {
    if (name === DEFAULT_TENANT) return succeed(undefined);
    const { stateStore, propose, clock } = this.#deps;
    const outcomes = await Promise.all(
      stateStore.removalsOf(name, clock.nowMs()).map((each) => propose(each)),
    );
    const failed = outcomes.find((outcome) => !outcome.ok);
    if (failed !== undefined) return unavailable(failed.error);
    // A block can change while its removal is in the log.
    const isStale = outcomes.some(
      (outcome) => outcome.ok && !outcome.value.ok && outcome.value.code === 'STALE',
    );
    return isStale && !isTenant(stateStore, name) ? this.#removeDependents(name) : succeed(undefined);
  }

  #view(tenant: Tenant, bytes: number): TenantView {
    const { stateStore, scheduler, clock } = this.#deps;
    const { name } = tenant;
    const account = stateStore.tenants.account(name);
    const current = scheduler.usageOf(name);
    // Today's way-time (cache ways × time) includes allocations that are not charged yet. Add those allocations to the
    // total too, so that the total is never below today's figure.
    const unchargedMs = Math.max(
      0,
      current.wayMsToday - stateStore.tenants.wayMsOn(name, dayOf(clock.nowMs())),
    );
    return {
      tenant,
      ...current,
      storedBytes: bytes,
      endedRuns: account?.runs ?? 0,
      calls: account?.calls ?? 0,
      callMs: account?.callMs ?? 0,
      cpuMs: account?.cpuMs ?? 0,
      wayMs: (account?.wayMs ?? 0) + unchargedMs,
    };
  }
}

const IMPLICIT_DEFAULT_TENANT: Tenant = {
  name: DEFAULT_TENANT,
  weight: 1,
  limits: NO_LIMITS,
  createdAtMs: 0,
};

function describeUse(stateStore: StateStore, tenant: string): string {
  const isOwn = (record: { readonly tenant?: string }): boolean => tenantOf(record) === tenant;
  const uses = {
    'sub-tenants': stateStore.tenants.all().filter(({ name }) => name !== tenant && isWithin(name, tenant)),
    functions: stateStore.tasks().filter(isOwn),
    volumes: stateStore.volumes.all().filter((volume) => isOwn(volume) && volume.state !== 'deleted'),
  };
  const named = Object.entries(uses).flatMap(([kind, [first]]) =>
    first ? `${kind} such as ${first.name}` : [],
  );
  if (named.length === 0) return `unfinished runs belong to ${tenant}, or need its output: cancel them first`;
  const saving = uses.volumes.length > 0 ? 'save its volumes with "fsched volume export", and ' : '';
  return `${tenant} has ${named.join(', and ')}: ${saving}delete these first`;
}
