/** The table of credentials for image registries, by tenant and registry. */
import type { LoginKey, RegistryLogin } from '../../../protocols/schema/registry-login.ts';
import type { RowOf } from './snapshot.ts';
import type { Table } from './table.ts';

const keyOf = ({ tenant, registry }: LoginKey): string => `${tenant}\n${registry}`;

export class RegistryLoginTable implements Table {
  readonly rowTypes = ['registry-login'] as const;
  readonly #byKey = new Map<string, RegistryLogin>();

  all(): readonly RegistryLogin[] {
    return [...this.#byKey.values()];
  }
  get(key: LoginKey): RegistryLogin | undefined {
    return this.#byKey.get(keyOf(key));
  }

  put(login: RegistryLogin): void {
    this.#byKey.set(keyOf(login), login);
  }
  delete(key: LoginKey): boolean {
    return this.#byKey.delete(keyOf(key));
  }
  deleteWhere(matches: (login: RegistryLogin) => boolean): void {
    for (const login of this.all()) if (matches(login)) this.delete(login);
  }

  rows(): RowOf<'registry-login'>[] {
    return this.all().map((login) => ({ type: 'registry-login', login }));
  }
  restore({ login }: RowOf<'registry-login'>): void {
    this.put(login);
  }
  clear(): void {
    this.#byKey.clear();
  }
}
