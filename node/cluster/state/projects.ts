/** The table of projects, by tenant and name. */
import type { Project } from '../../../protocols/schema/project.ts';
import type { RowOf } from './snapshot.ts';
import { RecordsByName, type Table } from './table.ts';

export class ProjectTable extends RecordsByName<Project> implements Table {
  readonly rowTypes = ['project'] as const;

  rows(): RowOf<'project'>[] {
    return this.all().map((project) => ({ type: 'project', project }));
  }
  restore({ project }: RowOf<'project'>): void {
    this.put(project);
  }
}
