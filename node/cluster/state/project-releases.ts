/** The recent releases of each project. The rules for keeping them are part of the log's meaning. */
import { KEPT_RELEASES, type Release } from '../../../protocols/schema/project.ts';
import { type Name, RecordTable } from './table.ts';

const keyOf = (tenant: string, project: string): string => `${tenant}\n${project}`;

export class ReleaseTable extends RecordTable<'release'> {
  readonly #byProject = new Map<string, readonly Release[]>();

  constructor() {
    super('release', 'release');
  }

  /** Oldest first. */
  of({ tenant, name }: Name): readonly Release[] {
    return this.#byProject.get(keyOf(tenant, name)) ?? [];
  }
  all(): readonly Release[] {
    return [...this.#byProject.values()].flat();
  }

  put(release: Release): void {
    const { tenant, project } = release;
    const recent = [...this.of({ tenant, name: project }), release].slice(-KEPT_RELEASES.count);
    let bytes = 0;
    const lastDropped = recent.findLastIndex((each, at) => {
      bytes += JSON.stringify(each).length;
      return bytes > KEPT_RELEASES.bytes && at < recent.length - 2;
    });
    this.#byProject.set(keyOf(tenant, project), recent.slice(lastDropped + 1));
  }

  deleteWhere(matches: (release: Release) => boolean): void {
    for (const [key, releases] of this.#byProject) if (releases.some(matches)) this.#byProject.delete(key);
  }
  clear(): void {
    this.#byProject.clear();
  }
}
