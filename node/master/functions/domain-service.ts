/** Stores and deletes custom domains and their grants. Names and patterns arrive normalised. */

import {
  type Domain,
  type DomainGrant,
  formatTarget,
  MAX_DOMAINS_PER_TENANT,
  MAX_GRANTS_PER_TENANT,
} from '../../../protocols/schema/domain.ts';
import { type Answer, conflict, fail, notFound, succeed } from '../../../protocols/schema/outcome.ts';
import { DEFAULT_TENANT } from '../../../protocols/schema/tenant.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { isTenant, unknownTenant } from '../access/tenants.ts';
import { resolveFunction, unknownName } from '../names.ts';
import { type Propose, unavailable } from '../propose.ts';
import { type DomainState, type DomainView, labelOf, viewDomain } from './domain-targets.ts';

const MAX_NAMED_DOMAINS = 5;

type DomainRequest = Pick<Domain, 'name' | 'tenant' | 'target'>;

export interface DomainServiceDependencies {
  readonly stateStore: DomainState & Pick<StateStore, 'tenants'>;
  readonly propose: Propose;
  readonly clock: Pick<Clock, 'nowMs'>;
}

export class DomainService {
  readonly #deps: DomainServiceDependencies;

  constructor(dependencies: DomainServiceDependencies) {
    this.#deps = dependencies;
  }

  /**
   * Creates the domain, or changes its target.
   * @param mayGrant whether the caller may grant names. On a cluster without tenants, a missing grant is then added.
   */
  async put(wanted: DomainRequest, mayGrant = false): Promise<Answer<DomainView>> {
    const { stateStore, propose, clock } = this.#deps;
    const grantsName =
      mayGrant &&
      stateStore.tenants.all().every(({ name }) => name === DEFAULT_TENANT) &&
      !stateStore.domains.mayUse(wanted.tenant, wanted.name);
    const valid = this.#check(wanted, grantsName);
    if (!valid.ok) return valid;
    const granted = grantsName && (await this.grant(wanted.name, wanted.tenant));
    if (granted && !granted.ok) return granted;
    const domain = { ...wanted, updatedAtMs: clock.nowMs() };
    const outcome = await propose({ type: 'domain-put', domain });
    if (!outcome.ok) return unavailable(outcome.error);
    if (outcome.value.ok) return succeed(viewDomain(stateStore, domain));
    return outcome.value.code === 'FULL'
      ? conflict(`tenant ${wanted.tenant} has ${MAX_DOMAINS_PER_TENANT} domains, the limit; remove one`)
      : conflict("the target or the tenant's grants changed meanwhile; try again");
  }

  /** @param isVisible whether the caller may know of a domain. Other domains are reported as unknown. */
  async delete(name: string, isVisible: (domain: Domain) => boolean): Promise<Answer<DomainView>> {
    const { stateStore, propose } = this.#deps;
    const domain = stateStore.domains.named(name);
    if (domain === undefined || !isVisible(domain)) return unknown(`domain ${name}`);
    const view = viewDomain(stateStore, domain);
    const outcome = await propose({ type: 'domain-delete', tenant: domain.tenant, name });
    return outcome.ok ? succeed(view) : unavailable(outcome.error);
  }

  /** Allows a tenant to use the names that match a pattern. Idempotent. */
  async grant(pattern: string, tenant: string): Promise<Answer<DomainGrant>> {
    const { stateStore, propose, clock } = this.#deps;
    const createdAtMs = stateStore.domains.grant(pattern)?.createdAtMs ?? clock.nowMs();
    const grant = { pattern, tenant, createdAtMs };
    const outcome = await propose({ type: 'domain-grant-put', grant });
    if (!outcome.ok) return unavailable(outcome.error);
    if (outcome.value.ok) return succeed(grant);
    if (outcome.value.code === 'NOT_FOUND') return unknownTenant(tenant);
    if (outcome.value.code === 'FULL')
      return conflict(
        `tenant ${tenant} has ${MAX_GRANTS_PER_TENANT} grants, the limit; use *.SUFFIX instead`,
      );
    const rival = stateStore.domains.rivalOf(grant);
    return conflict(
      rival === undefined
        ? 'the grants changed meanwhile; try again'
        : `${pattern} overlaps ${rival.pattern} of tenant ${rival.tenant}, and a name belongs to one tenant; withdraw that grant first`,
    );
  }

  /** Withdraws a grant, and returns it with the domains that `force` deleted. */
  async withdraw(
    pattern: string,
    force: boolean,
  ): Promise<Answer<{ readonly grant: DomainGrant; readonly removed: readonly string[] }>> {
    const { stateStore, propose } = this.#deps;
    const dependents = (): string[] => stateStore.domains.dependentsOf(pattern).map(({ name }) => name);
    const grant = stateStore.domains.grant(pattern);
    if (grant === undefined) return unknown(`grant ${pattern}`);
    const removed = dependents();
    const outcome = await propose({ type: 'domain-grant-delete', pattern, force });
    if (!outcome.ok) return unavailable(outcome.error);
    if (outcome.value.ok) return succeed({ grant, removed });
    if (outcome.value.code === 'NOT_FOUND') return unknown(`grant ${pattern}`);
    const names = dependents();
    const more = names.length > MAX_NAMED_DOMAINS ? ` and ${names.length - MAX_NAMED_DOMAINS} more` : '';
    return conflict(
      `the grant ${pattern} is needed by ${names.slice(0, MAX_NAMED_DOMAINS).join(', ')}${more}; remove those domains first, or with --force (force=true)`,
    );
  }

  #check({ name, tenant, target }: DomainRequest, grantsName: boolean): Answer<void> {
    const { stateStore } = this.#deps;
    if (!isTenant(stateStore, tenant)) return unknownTenant(tenant);
    // The message is the same whether or not the name belongs to another tenant.
    if (!grantsName && !stateStore.domains.mayUse(tenant, name)) {
      const message = `tenant ${tenant} may not use the name ${name}; an admin can allow it with: fsched domains allow ${name} ${tenant}`;
      return fail({ code: 'FORBIDDEN', message });
    }
    if (labelOf(stateStore, { tenant, target }) !== null) return succeed(undefined);
    if (target.type === 'routes') return unknownName('route set', { tenant, name: target.name });
    const reference = formatTarget(target);
    if (stateStore.routeSets.named({ tenant, name: reference }))
      return conflict(`${reference} is a route set, not a function with a URL; use routes:${reference}`);
    const task = resolveFunction(stateStore, { tenant, name: reference });
    if (!task.ok) return task;
    const remedy = target.alias === null ? 'deploy it' : 'set the alias';
    return conflict(
      `${reference} has no URL, which decides who may call a domain; ${remedy} with --url public or --url token`,
    );
  }
}

const unknown = (subject: string): Answer<never> =>
  notFound(`there is no ${subject}; "fsched domains" (GET /domains) lists them`);
