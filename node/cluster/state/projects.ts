/** The table of projects, by tenant and name. */
import type { Project } from '../../../protocols/schema/project.ts';
import type { RowOf } from './snapshot.ts';
import type { Table } from './table.ts';

type Name = Pick<Project, 'tenant' | 'name'>;
const keyOf = ({ tenant, name }: Name): string => `${tenant}\n${name}`;

export class ProjectTable implements Table {
  readonly rowTypes = ['project'] as const;
  readonly #byName = new Map<string, Project>();

  /** Oldest first. */
  all(): readonly Project[] {
    return [...this.#byName.values()];
  }
  named(name: Name): Project | undefined {
    return this.#byName.get(keyOf(name));
  }

  put(project: Project): void {
    this.#byName.set(keyOf(project), project);
  }
  delete(name: Name): void {
    this.#byName.delete(keyOf(name));
  }
  deleteWhere(matches: (project: Project) => boolean): void {
    for (const project of this.all()) if (matches(project)) this.delete(project);
  }

  rows(): RowOf<'project'>[] {
    return this.all().map((project) => ({ type: 'project', project }));
  }
  restore({ project }: RowOf<'project'>): void {
    this.put(project);
  }
  clear(): void {
    this.#byName.clear();
  }
}
