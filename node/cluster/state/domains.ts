/** The table of custom domains, and of the grants that allow tenants to use names. */
import {
  type Domain,
  type DomainGrant,
  overlap,
  patternsOf,
  suffixesOf,
} from '../../../protocols/schema/domain.ts';
import type { RowOf } from './snapshot.ts';
import type { Table } from './table.ts';

type DomainRow = RowOf<'domain' | 'domain-grant'>;

export class DomainTable implements Table {
  readonly rowTypes = ['domain', 'domain-grant'] as const;
  readonly #domains = new Map<string, Domain>();
  readonly #grants = new Map<string, DomainGrant>();
  /** For each name, the tenants with a grant at or below it. Built on first use after a grant changes. */
  #tenantsBelow: Map<string, Set<string>> | null = null;

  /** Oldest first. */
  all(): readonly Domain[] {
    return [...this.#domains.values()];
  }
  named(name: string): Domain | undefined {
    return this.#domains.get(name);
  }
  /** Oldest first. */
  grants(): readonly DomainGrant[] {
    return [...this.#grants.values()];
  }
  grant(pattern: string): DomainGrant | undefined {
    return this.#grants.get(pattern);
  }

  mayUse(tenant: string, name: string): boolean {
    return patternsOf(name).some((pattern) => this.#grants.get(pattern)?.tenant === tenant);
  }
  /** Returns a grant of another tenant that matches one of the same names. */
  rivalOf({ pattern, tenant }: Pick<DomainGrant, 'pattern' | 'tenant'>): DomainGrant | undefined {
    return this.grants().find((other) => other.tenant !== tenant && overlap(other.pattern, pattern));
  }
  /** The domains that this grant matches, and no other grant does. */
  dependentsOf(pattern: string): readonly Domain[] {
    return this.all().filter(({ name }) =>
      patternsOf(name).every((each) => this.#grants.has(each) === (each === pattern)),
    );
  }
  /**
   * The values that a cookie's Domain attribute may have at this domain: its name and the parents that a grant covers,
   * except those that would also send the cookie to a name of another tenant.
   */
  cookieDomainsOf({ name, tenant }: Domain): readonly string[] {
    this.#tenantsBelow ??= this.#indexGrants();
    return suffixesOf(name).filter(
      (suffix) =>
        (this.mayUse(tenant, suffix) || this.#grants.get(`*.${suffix}`)?.tenant === tenant) &&
        (this.#tenantsBelow?.get(suffix)?.size ?? 1) === 1,
    );
  }

  put(domain: Domain): void {
    this.#domains.set(domain.name, domain);
  }
  delete(name: string): void {
    this.#domains.delete(name);
  }
  putGrant(grant: DomainGrant): void {
    this.#grants.set(grant.pattern, grant);
    this.#tenantsBelow = null;
  }
  /** Also deletes the domains that depend on the grant. */
  deleteGrant(pattern: string): void {
    for (const { name } of this.dependentsOf(pattern)) this.delete(name);
    this.#grants.delete(pattern);
    this.#tenantsBelow = null;
  }
  deleteWhere(matches: (owned: { readonly tenant: string }) => boolean): void {
    for (const { name } of this.all().filter(matches)) this.delete(name);
    for (const { pattern } of this.grants().filter(matches)) this.#grants.delete(pattern);
    this.#tenantsBelow = null;
  }

  rows(): DomainRow[] {
    return [
      ...this.grants().map((grant): DomainRow => ({ type: 'domain-grant', grant })),
      ...this.all().map((domain): DomainRow => ({ type: 'domain', domain })),
    ];
  }
  restore(row: DomainRow): void {
    if (row.type === 'domain') this.put(row.domain);
    else this.putGrant(row.grant);
  }
  clear(): void {
    this.deleteWhere(() => true);
  }

  #indexGrants(): Map<string, Set<string>> {
    const index = new Map<string, Set<string>>();
    for (const { pattern, tenant } of this.#grants.values())
      for (const suffix of suffixesOf(pattern))
        index.set(suffix, (index.get(suffix) ?? new Set()).add(tenant));
    return index;
  }
}
