/** The table of event sources. Their consumers and offsets are not recorded here. */
import type { EventSource } from '../../../protocols/schema/event-source.ts';
import type { RowOf } from './snapshot.ts';
import { type Name, RecordsById, type Table } from './table.ts';

export class EventSourceTable extends RecordsById<EventSource> implements Table {
  readonly rowTypes = ['event-source'] as const;

  ofProject({ tenant, name }: Name): readonly EventSource[] {
    return this.all().filter(({ settings, project }) => settings.tenant === tenant && project?.name === name);
  }

  rows(): RowOf<'event-source'>[] {
    return this.all().map((source) => ({ type: 'event-source', source }));
  }
  restore({ source }: RowOf<'event-source'>): void {
    this.put(source);
  }
}
