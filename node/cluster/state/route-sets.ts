/** The table of HTTP route sets, by tenant and name. */
import type { RouteSet } from '../../../protocols/schema/route-set.ts';
import type { RowOf } from './snapshot.ts';
import { RecordsByName, type Table } from './table.ts';

export class RouteSetTable extends RecordsByName<RouteSet> implements Table {
  readonly rowTypes = ['route-set'] as const;

  rows(): RowOf<'route-set'>[] {
    return this.all().map((routeSet) => ({ type: 'route-set', routeSet }));
  }
  restore({ routeSet }: RowOf<'route-set'>): void {
    this.put(routeSet);
  }
}
