/**
 * The master's side of Lambda's management API. Changes to one function run one at a time, and each is committed
 * before its request returns. Versions go through the deploy service, and aliases through the alias service.
 */

import type { ResourceKey } from '../../../protocols/schema/lambda.ts';
import { type Answer, fail, notFound, succeed } from '../../../protocols/schema/outcome.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { KeyedMutex } from '../../base/lib/mutex.ts';
import type { Clock, Random } from '../../base/lib/ports.ts';
import type { ClusterState } from '../cluster/feature-level.ts';
import {
  type AliasChange,
  type AliasService,
  type AliasView,
  viewAlias,
} from '../functions/alias-service.ts';
import { deleteVersions } from '../functions/delete-function.ts';
import { ownerOfUrl, requireFreeHost } from '../functions/host-names.ts';
import type { TaskService } from '../functions/task-service.ts';
import { unavailable } from '../propose.ts';
import type { SourceService } from '../sources/service.ts';
import { CHANGED, repeatIfChanged } from './conditions.ts';
import { changeEventConfig, type EventConfigChange } from './event-configs.ts';
import { type Found, find, findAt, staleRevision, type Target, versionsOf } from './lookup.ts';
import type { ResourceChange } from './resources.ts';
import { VersionWriter, type VersionWriterDependencies } from './version-writer.ts';

export interface LambdaServiceDependencies
  extends VersionWriterDependencies,
    Pick<ClusterState, 'statusCache'> {
  readonly aliases: Pick<AliasService, 'put' | 'delete'>;
  readonly tasks: Pick<TaskService, 'limit'>;
  readonly sources: Pick<SourceService, 'tag' | 'list' | 'put' | 'remove' | 'variablesOf'>;
  readonly clock: Clock;
  readonly random: Pick<Random, 'id'>;
}

export class LambdaService {
  readonly #deps: LambdaServiceDependencies;
  readonly #versions: VersionWriter;
  readonly #locks = new KeyedMutex<string>();

  constructor(dependencies: LambdaServiceDependencies) {
    this.#deps = dependencies;
    this.#versions = new VersionWriter(dependencies);
  }

  get sources(): LambdaServiceDependencies['sources'] {
    return this.#deps.sources;
  }

  start(): void {
    this.#versions.start();
  }

  stop(): void {
    this.#versions.stop();
  }

  find(target: Target): Answer<Found> {
    return find(this.#deps.stateStore, target);
  }

  /** Lists the $LATEST version of each of the tenant's functions that has a handler. */
  list(tenant: string): readonly Found[] {
    const names = this.#deps.stateStore
      .tasks()
      .flatMap((task) => (tenantOf(task) === tenant ? task.name : []));
    return [...new Set(names)].flatMap((name) => {
      const found = this.find({ tenant, name, qualifier: null });
      return found.ok ? found.value : [];
    });
  }

  versionsOf(latest: Found): readonly Found[] {
    return versionsOf(this.#deps.stateStore, latest);
  }

  aliasesOf(target: Target): Answer<readonly AliasView[]> {
    const { stateStore } = this.#deps;
    const found = this.find(target);
    if (!found.ok) return found;
    return succeed(
      stateStore.aliases.ofFunction(target.name, target.tenant).map((alias) => viewAlias(stateStore, alias)),
    );
  }

  configurationOf: VersionWriter['configurationOf'] = (task) => this.#versions.configurationOf(task);
  create: VersionWriter['create'] = (target, change) =>
    this.#locked(target, () => this.#versions.create(target, change));
  update: VersionWriter['update'] = (target, ...rest) =>
    this.#locked(target, () => this.#versions.update(target, ...rest));
  publish: VersionWriter['publish'] = (target, wanted) =>
    this.#change(target, () => this.#versions.publish(target, wanted));

  /** Deletes a published version. Without a qualifier, deletes the function with all its versions and aliases. */
  delete(target: Target): Promise<Answer<unknown>> {
    return this.#change(target, async () => {
      const found = this.find(target);
      if (!found.ok) return found;
      if (target.qualifier !== null) return this.#versions.deleteVersion(found.value.task);
      return deleteVersions(target, this.#deps.stateStore, this.#deps);
    });
  }

  limit(target: Target, maxRunning: number | null): Promise<Answer<void>> {
    return this.#change(target, async () => {
      const found = this.find(target);
      if (!found.ok) return found;
      const limited = await this.#deps.tasks.limit(found.value.task.id, maxRunning);
      return !limited.ok && limited.error.code === 'NOT_FOUND' ? fail(CHANGED) : limited;
    });
  }

  /** Creates the alias if `change.ifRevision` is null. Otherwise the alias must exist. */
  putAlias(target: Target, name: string, change: AliasChange): Promise<Answer<AliasView>> {
    const { stateStore, aliases } = this.#deps;
    const key = { tenant: target.tenant, functionName: target.name, name };
    return this.#change(target, async () => {
      // Only published versions can be named by number.
      const numbers = [change.version, change.canary?.version].filter((each) => typeof each === 'number');
      const findMissing = () =>
        [null, ...numbers.map(String)]
          .map((qualifier) => this.find({ ...target, qualifier }))
          .find((found) => !found.ok);
      const missing = findMissing();
      if (missing !== undefined) return missing;
      // The alias service commits the change only if the alias still has this revision, or still does not exist.
      const ifRevision = change.ifRevision === null ? null : stateStore.aliases.get(key)?.revision;
      if (ifRevision === undefined) return notFound(`${target.name} has no alias ${name}; create it first`);
      if (ifRevision !== (change.ifRevision ?? ifRevision))
        return fail(staleRevision(`${target.name}:${name}`));
      const put = await aliases.put(key, { ...change, ifRevision });
      if (put.ok || put.error.code !== 'CONFLICT') return put;
      const isMoved = ifRevision !== null && ifRevision !== stateStore.aliases.get(key)?.revision;
      return isMoved || findMissing() ? fail(CHANGED) : put;
    });
  }

  /** As in Lambda, deleting an alias that does not exist succeeds, if its function exists. */
  deleteAlias(target: Target, name: string): Promise<Answer<unknown>> {
    return this.#change(target, async () => {
      const found = this.find(target);
      if (!found.ok) return found;
      const deleted = await this.#deps.aliases.delete({
        tenant: target.tenant,
        functionName: target.name,
        name,
      });
      return deleted.ok || deleted.error.code === 'NOT_FOUND' ? succeed(undefined) : deleted;
    });
  }

  changeResource(target: Target, change: ResourceChange, revisionId?: string): Promise<Answer<Found>> {
    const { stateStore, propose, clock, random } = this.#deps;
    return this.#change(target, async () => {
      const found = findAt(stateStore, target, revisionId);
      if (!found.ok) return found;
      const isTaken = (label: string): boolean => this.#isTaken(label, found.value.resource);
      const resource = change(found.value, { nowMs: clock.nowMs(), isTaken });
      if (!resource.ok) return resource;
      const { task, alias } = found.value;
      const outcome = await propose({
        type: 'lambda-resource-put',
        resource: resource.value,
        revision: random.id(),
        ...(alias ? { ifRevision: alias.revision } : { ifNewest: task.id }),
      });
      if (!outcome.ok) return unavailable(outcome.error);
      return outcome.value.ok ? this.find(target) : fail(CHANGED);
    });
  }

  changeEventConfig(target: Target, change: EventConfigChange): Promise<Answer<Found>> {
    return this.changeResource(target, changeEventConfig(change, this.#deps.stateStore));
  }

  #isTaken(label: string, resource: ResourceKey): boolean {
    const { stateStore } = this.#deps;
    const { tenant, functionName } = resource;
    // The name of another function counts as taken, because that function may get a URL later.
    if (label !== functionName && stateStore.taskNamed(label, tenant)) return true;
    return !requireFreeHost(stateStore, { tenant, name: label }, [ownerOfUrl(resource)], '').ok;
  }

  #change<T>(target: Target, step: () => Promise<Answer<T>>): Promise<Answer<T>> {
    return this.#locked(target, () => repeatIfChanged(step));
  }

  #locked<T>({ tenant, name }: Target, work: () => Promise<Answer<T>>): Promise<Answer<T>> {
    return this.#locks.take(`${tenant} ${name}`, work);
  }
}
