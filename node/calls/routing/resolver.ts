/**
 * Resolves the function references of direct calls. Results are cached, because numbering a version scans all tasks.
 */
import { selectsCanary, urlAccessOf } from '../../../protocols/schema/alias.ts';
import { type Answer, type ApiFailure, fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Random } from '../../base/lib/ports.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { ResolvedTask } from './types.ts';

/** Picks the version for one call: an alias's canary by its weight, and otherwise the resolved version itself. */
export function drawVersion(task: ResolvedTask, random: Pick<Random, 'next'>): ResolvedTask {
  const { selection } = task;
  if (selection?.canary === undefined || !selectsCanary(selection.canary, random.next())) return task;
  return { ...(selection.versions[1] as Task), selection };
}

export const onlyWorkers = ({ name }: Task): ApiFailure => ({
  code: 'CONFLICT',
  message: `${name} has only workers, which take no calls: add a web process, or --serve`,
});

export interface ResolverDependencies {
  readonly stateStore: Pick<StateStore, 'task' | 'taskNamed' | 'aliasNamed' | 'versionsOf'>;
}

export class Resolver {
  readonly #deps: ResolverDependencies;
  readonly #cache = new Map<string, ResolvedTask>();

  constructor(dependencies: ResolverDependencies) {
    this.#deps = dependencies;
  }

  resolve(reference: string, tenant: string): Answer<ResolvedTask> {
    return this.#cached(`${tenant} ${reference}`, () =>
      this.#lookUp(reference, tenant, this.#deps.stateStore.taskNamed(reference, tenant)),
    );
  }

  /** Like `resolve`, but a function that is named like the id does not hide the version. */
  resolveId(taskId: string, tenant: string): Answer<ResolvedTask> {
    return this.#cached(`${tenant}/${taskId}`, () => this.#lookUp(taskId, tenant, undefined));
  }

  /** Call this whenever a task or an alias changes. */
  clear(): void {
    this.#cache.clear();
  }

  #cached(key: string, lookUp: () => Answer<ResolvedTask>): Answer<ResolvedTask> {
    const cached = this.#cache.get(key);
    if (cached !== undefined) return succeed(cached);
    const found = lookUp();
    if (found.ok) this.#cache.set(key, found.value);
    return found;
  }

  #lookUp(reference: string, tenant: string, named: Task | undefined): Answer<ResolvedTask> {
    const { stateStore } = this.#deps;
    const task = named ?? stateStore.task(reference);
    if (task === undefined || task.staged || tenantOf(task) !== tenant)
      return fail({ code: 'NOT_FOUND', message: this.#whyMissing(reference, tenant) });
    if (!task.deployment?.handler)
      return fail({
        code: 'CONFLICT',
        message: `${task.name} is a plain program and has no handler: run it with "fsched submit" or POST /submit`,
      });
    const versions = stateStore.versionsOf(task.name, tenant);
    const numbered = (wanted: string | undefined): Task | undefined =>
      versions.find(({ id }) => id === wanted);
    const main = numbered(task.id) ?? task;
    if (named === undefined || reference === task.name) return succeed(main);
    const alias = stateStore.aliasNamed(reference, tenant);
    const other = numbered(alias?.canary?.taskId);
    const url = alias && urlAccessOf(alias, main);
    const selection = {
      qualifier: reference.slice(task.name.length + 1),
      versions: other ? [main, other] : [main],
      ...(other && alias?.canary && { canary: { weight: alias.canary.weight } }),
      ...(url && { url }),
    };
    return succeed({ ...main, selection });
  }

  #whyMissing(reference: string, tenant: string): string {
    const [, name = '', qualifier] = /^(.+)@([^@]+)$/s.exec(reference) ?? [];
    return this.#deps.stateStore.taskNamed(name, tenant)?.name === name
      ? `${name} has no version or alias ${JSON.stringify(qualifier)} in tenant ${tenant}; see "fsched task list" and "fsched alias list"`
      : `there is no function ${JSON.stringify(reference)} in tenant ${tenant}; deploy it first`;
  }
}
