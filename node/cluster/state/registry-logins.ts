/** The table of credentials for image registries, by tenant and registry. */
import type { LoginKey, RegistryLogin } from '../../../protocols/schema/registry-login.ts';
import type { RowOf } from './snapshot.ts';
import { RecordsByKey, type Table } from './table.ts';

export class RegistryLoginTable extends RecordsByKey<LoginKey, RegistryLogin> implements Table {
  readonly rowTypes = ['registry-login'] as const;

  protected keyOf({ tenant, registry }: LoginKey): string {
    return `${tenant}\n${registry}`;
  }

  rows(): RowOf<'registry-login'>[] {
    return this.all().map((login) => ({ type: 'registry-login', login }));
  }
  restore({ login }: RowOf<'registry-login'>): void {
    this.put(login);
  }
}
