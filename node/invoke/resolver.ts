/**
 * Resolves the function references of direct calls. Results are cached, because numbering a version scans all tasks.
 */
import { selectsCanary, urlAccessOf } from '../../protocols/schema/alias.ts';
import { supports } from '../../protocols/schema/features.ts';
import { type Answer, fail, succeed } from '../../protocols/schema/outcome.ts';
import type { Task } from '../../protocols/schema/task.ts';
import { tenantOf } from '../../protocols/schema/tenant.ts';
import type { Random } from '../lib/ports.ts';
import type { StateStore } from '../state/state-store.ts';
import type { ResolvedTask } from './types.ts';

export interface Resolution {
  readonly main: ResolvedTask;
  readonly canary?: { readonly task: ResolvedTask; readonly weight: number };
}

export interface ResolverDependencies {
  readonly stateStore: Pick<StateStore, 'task' | 'taskNamed' | 'aliasNamed' | 'versionsOf' | 'featureLevel'>;
  readonly random: Pick<Random, 'next'>;
}

export class Resolver {
  readonly #deps: ResolverDependencies;
  readonly #cache = new Map<string, Resolution>();

  constructor(dependencies: ResolverDependencies) {
    this.#deps = dependencies;
  }

  resolve(reference: string, tenant: string): Answer<ResolvedTask> {
    const found = this.find(reference, tenant);
    if (!found.ok) return found;
    const { main, canary } = found.value;
    return succeed(canary && selectsCanary(canary, this.#deps.random.next()) ? canary.task : main);
  }

  /** Like `resolve`, but does not pick between the main and canary versions. */
  find(reference: string, tenant: string): Answer<Resolution> {
    const key = `${tenant} ${reference}`;
    const cached = this.#cache.get(key);
    if (cached !== undefined) return succeed(cached);
    const found = this.#lookUp(reference, tenant);
    if (found.ok) this.#cache.set(key, found.value);
    return found;
  }

  /** Call this whenever a task or an alias changes. */
  clear(): void {
    this.#cache.clear();
  }

  #lookUp(reference: string, tenant: string): Answer<Resolution> {
    const { stateStore } = this.#deps;
    const named = stateStore.taskNamed(reference, tenant);
    const task = named ?? stateStore.task(reference);
    if (task === undefined || task.staged || tenantOf(task) !== tenant)
      return fail({ code: 'NOT_FOUND', message: this.#whyMissing(reference, tenant) });
    if (!task.deployment?.handler)
      return fail({
        code: 'CONFLICT',
        message: `${task.name} is a plain program and has no handler: run it with "fsched submit" or POST /submit`,
      });
    if (!supports(stateStore.featureLevel, 'instances'))
      return fail({
        code: 'CONFLICT',
        message: 'direct invocation needs all members to be upgraded; "fsched workers" shows their versions',
      });
    const versions = stateStore.versionsOf(task.name, tenant);
    const numbered = (wanted: string | undefined): Task | undefined =>
      versions.find(({ id }) => id === wanted);
    const main = numbered(task.id) ?? task;
    if (named === undefined || reference === task.name) return succeed({ main });
    const alias = stateStore.aliasNamed(reference, tenant);
    const other = numbered(alias?.canary?.taskId);
    const url = alias && urlAccessOf(alias, main);
    const selection = {
      qualifier: reference.slice(task.name.length + 1),
      versions: other ? [main, other] : [main],
      ...(url && { url }),
    };
    return succeed({
      main: { ...main, selection },
      ...(other &&
        alias?.canary && { canary: { task: { ...other, selection }, weight: alias.canary.weight } }),
    });
  }

  #whyMissing(reference: string, tenant: string): string {
    const [, name = '', qualifier] = /^(.+)@([^@]+)$/s.exec(reference) ?? [];
    return this.#deps.stateStore.taskNamed(name, tenant)?.name === name
      ? `${name} has no version or alias ${JSON.stringify(qualifier)} in tenant ${tenant}; see "fsched task list" and "fsched alias list"`
      : `there is no function ${JSON.stringify(reference)} in tenant ${tenant}; deploy it first`;
  }
}
