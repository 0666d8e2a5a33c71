/** The table of HTTP route sets, by tenant and name. */
import type { RouteSet } from '../../../protocols/schema/route-set.ts';
import type { RowOf } from './snapshot.ts';
import type { Table } from './table.ts';

type Name = Pick<RouteSet, 'tenant' | 'name'>;
const keyOf = ({ tenant, name }: Name): string => `${tenant}\n${name}`;

export class RouteSetTable implements Table {
  readonly rowTypes = ['route-set'] as const;
  readonly #byName = new Map<string, RouteSet>();

  get isEmpty(): boolean {
    return this.#byName.size === 0;
  }
  /** Oldest first. */
  all(): readonly RouteSet[] {
    return [...this.#byName.values()];
  }
  named(name: Name): RouteSet | undefined {
    return this.#byName.get(keyOf(name));
  }

  put(routeSet: RouteSet): void {
    this.#byName.set(keyOf(routeSet), routeSet);
  }
  delete(name: Name): boolean {
    return this.#byName.delete(keyOf(name));
  }
  deleteWhere(matches: (routeSet: RouteSet) => boolean): void {
    for (const routeSet of this.all()) if (matches(routeSet)) this.delete(routeSet);
  }

  rows(): RowOf<'route-set'>[] {
    return this.all().map((routeSet) => ({ type: 'route-set', routeSet }));
  }
  restore({ routeSet }: RowOf<'route-set'>): void {
    this.put(routeSet);
  }
  clear(): void {
    this.#byName.clear();
  }
}
