/** The table of queue triggers. Messages in progress are not recorded here: the broker still holds them. */
import type { Trigger, TriggerSettings } from '../../../protocols/schema/trigger.ts';
import type { RowOf } from './snapshot.ts';
import type { Table } from './table.ts';

export class TriggerTable implements Table {
  readonly rowTypes = ['trigger'] as const;
  readonly #byId = new Map<string, Trigger>();

  get isEmpty(): boolean {
    return this.#byId.size === 0;
  }
  /** Oldest first. */
  all(): readonly Trigger[] {
    return [...this.#byId.values()];
  }
  get(id: string): Trigger | undefined {
    return this.#byId.get(id);
  }
  named({ tenant, name }: Pick<TriggerSettings, 'tenant' | 'name'>): Trigger | undefined {
    return this.all().find(({ settings }) => settings.tenant === tenant && settings.name === name);
  }

  put(trigger: Trigger): void {
    this.#byId.set(trigger.id, trigger);
  }
  delete(id: string): boolean {
    return this.#byId.delete(id);
  }
  deleteWhere(matches: (settings: TriggerSettings) => boolean): void {
    for (const { id, settings } of this.all()) if (matches(settings)) this.delete(id);
  }

  rows(): RowOf<'trigger'>[] {
    return this.all().map((trigger) => ({ type: 'trigger', trigger }));
  }
  restore({ trigger }: RowOf<'trigger'>): void {
    this.put(trigger);
  }
  clear(): void {
    this.#byId.clear();
  }
}
