/** The table of event sources. Their consumers and offsets are not recorded here. */
import type { EventSource, SourceSettings } from '../../../protocols/schema/event-source.ts';
import type { RowOf } from './snapshot.ts';
import type { Table } from './table.ts';

type Name = Pick<SourceSettings, 'tenant' | 'name'>;

export class EventSourceTable implements Table {
  readonly rowTypes = ['event-source'] as const;
  readonly #byId = new Map<string, EventSource>();

  get isEmpty(): boolean {
    return this.#byId.size === 0;
  }
  /** Oldest first. */
  all(): readonly EventSource[] {
    return [...this.#byId.values()];
  }
  get(id: string): EventSource | undefined {
    return this.#byId.get(id);
  }
  named({ tenant, name }: Name): EventSource | undefined {
    return this.all().find(({ settings }) => settings.tenant === tenant && settings.name === name);
  }
  ofProject({ tenant, name }: Name): readonly EventSource[] {
    return this.all().filter(({ settings, project }) => settings.tenant === tenant && project?.name === name);
  }

  put(source: EventSource): void {
    this.#byId.set(source.id, source);
  }
  delete(id: string): boolean {
    return this.#byId.delete(id);
  }
  deleteWhere(matches: (settings: SourceSettings) => boolean): void {
    for (const { id, settings } of this.all()) if (matches(settings)) this.delete(id);
  }

  rows(): RowOf<'event-source'>[] {
    return this.all().map((source) => ({ type: 'event-source', source }));
  }
  restore({ source }: RowOf<'event-source'>): void {
    this.put(source);
  }
  clear(): void {
    this.#byId.clear();
  }
}
