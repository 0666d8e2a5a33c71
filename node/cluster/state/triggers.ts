/** The table of queue triggers. Messages in progress are not recorded here: the broker still holds them. */
import type { Trigger } from '../../../protocols/schema/trigger.ts';
import type { RowOf } from './snapshot.ts';
import { RecordsById, type Table } from './table.ts';

export class TriggerTable extends RecordsById<Trigger> implements Table {
  readonly rowTypes = ['trigger'] as const;

  rows(): RowOf<'trigger'>[] {
    return this.all().map((trigger) => ({ type: 'trigger', trigger }));
  }
  restore({ trigger }: RowOf<'trigger'>): void {
    this.put(trigger);
  }
}
