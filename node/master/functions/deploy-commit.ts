/** The last step of a deployment: makes prepared versions live, all in one log entry. */

import { isDeepStrictEqual } from 'node:util';
import { referenceOf } from '../../../protocols/schema/alias.ts';
import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import { type Answer, type ApiFailure, fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Clock, Random } from '../../base/lib/ports.ts';
import { NO_TENANT, TenantMutex } from '../../base/lib/tenant-shares.ts';
import { dependencyBlobs } from '../../cluster/state/blobs.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { type FunctionKey, keyOfFunction, withEnvironment } from '../../cluster/state/task-versions.ts';
import { type Authorize, aliasEffect, limitEffects } from '../access/effects.ts';
import type { ExcludedUses } from '../access/excluded-uses.ts';
import { type SecretService, STALE_KEY } from '../access/secret-service.ts';
import { overQuota } from '../access/storage-quota.ts';
import { destinationWarnings } from '../async-events/check-destinations.ts';
import { carryProfiles } from '../profiling/carry-over.ts';
import { type Propose, unavailable } from '../propose.ts';
import { missingForGuarantee, wayQuotas } from '../sizing/guarantee-needs.ts';
import { dropProducts } from './build-products.ts';
import type { Deployed, Pending, Prepared, WriteVersions } from './deploy-types.ts';
import { endedWarnings, renewReferences } from './ended-references.ts';
import { requireOwnHost } from './host-names.ts';
import { lastingParts, passesOnTheSame } from './kept-settings.ts';
import { aliasesOfOriginal, pinnedAliases } from './pinned-aliases.ts';
import { sandboxWarnings } from './sandbox-warnings.ts';
import { isSameVersion, type TaskService } from './task-service.ts';
import { missingUrlAlias } from './url-alias.ts';

/** The failure for a version whose function changed during preparation. Preparing the request again may succeed. */
export const OUTDATED: ApiFailure = {
  code: 'CONFLICT',
  message: 'the function changed while this version was prepared, so nothing was deployed; try again',
};

export const SIBLING_FAILED: ApiFailure = {
  code: 'CONFLICT',
  message: 'another function of the project has failed',
};

export interface CommitDependencies {
  readonly stateStore: StateStore;
  readonly nodes: () => readonly CapacityNotice[];
  /** The cache ways that one call needs for the function's slowdown target. See `GuaranteeFacts`. */
  readonly neededWays: (task: Task) => number | null | undefined;
  readonly tasks: Pick<TaskService, 'limit'>;
  readonly excluded: Pick<ExcludedUses, 'warningsOf'>;
  readonly secretService: Pick<SecretService, 'seal' | 'open'>;
  readonly propose: Propose;
  readonly clock: Pick<Clock, 'nowMs'>;
  readonly random: Pick<Random, 'id'>;
}

/**
 * Whether the newest version already matches the request. A request that supplies secrets always creates a version.
 * Otherwise the response would tell the sender whether a guessed secret is correct.
 */
export function isUnchanged(
  newest: Task | undefined,
  task: Task,
  { request, secrets }: Pick<Pending, 'request' | 'secrets'>,
  { secretService }: Pick<CommitDependencies, 'secretService'>,
): newest is Task {
  if (newest === undefined || request.force || request.secrets?.length || !isSameVersion(newest, task))
    return false;
  if (newest.deployment?.built?.secretsSet !== task.deployment?.built?.secretsSet) return false;
  // Two installations of one lock can differ, and a promotion promises the one that was tested.
  const isPromotion = 'promoted' in request && request.promoted !== undefined;
  if (isPromotion && !isDeepStrictEqual(newest.deployment?.dependencies, task.deployment?.dependencies))
    return false;
  // If a setting has moved from a flag into a file, its later removal from that file must take effect.
  const isRecorded = !('changes' in request) && newest.given !== undefined;
  if (isRecorded && !isDeepStrictEqual(lastingParts(newest), lastingParts(task))) return false;
  const opened = secretService.open(`task ${newest.id}`, newest.secrets);
  return opened.ok && isDeepStrictEqual(opened.value, secrets);
}

export class VersionCommitter {
  readonly #deps: CommitDependencies;
  readonly #lock = new TenantMutex();
  /** By function: the sequence number of the last deployment that went live. */
  readonly #published = new Map<FunctionKey, number>();

  constructor(dependencies: CommitDependencies) {
    this.#deps = dependencies;
  }

  async commit(prepared: readonly Prepared[], write?: WriteVersions): Promise<Answer<readonly Deployed[]>> {
    const tenant = prepared[0] ? tenantOf(prepared[0].task) : NO_TENANT;
    const written = await this.#lock.take(tenant, () =>
      this.#write(prepared, write ?? ((tasks) => this.#create(tasks))),
    );
    if (!written.ok) return written;
    const deployed = await Promise.all(prepared.map((each) => this.#finish(each)));
    return (
      deployed.find((each) => !each.ok) ?? succeed(deployed.flatMap((each) => (each.ok ? each.value : [])))
    );
  }

  /** Returns the task with its secrets encrypted, as the log stores it. */
  async seal(
    task: Task,
    { request, secrets, previous }: Pick<Pending, 'request' | 'secrets' | 'previous'>,
  ): Promise<Answer<Task>> {
    const sealed = await this.#deps.secretService.seal(`task ${task.id}`, secrets);
    if (!sealed.ok) return sealed;
    const limit = this.#limitOf(task, request);
    const { secretsFrom: _, ...own } = task;
    const secretsFrom = secrets.length > 0 && this.#originOfSecrets(request, previous);
    return succeed({
      ...own,
      secrets: sealed.value,
      ...(secretsFrom && { secretsFrom }),
      ...(limit !== null && { maxRunning: limit }),
    });
  }

  /** Values are not compared, because a worker that keeps running would then confirm a guessed secret. */
  #originOfSecrets(request: Pending['request'], previous: Task | undefined): string | undefined {
    return request.secrets?.length ? undefined : (previous?.secretsFrom ?? previous?.id);
  }

  checkQuota(tasks: readonly Task[]): Answer<void> {
    for (const task of tasks) {
      const files = [...tasks, ...tasks.flatMap(dependencyBlobs)];
      const message = overQuota(this.#deps.stateStore, tenantOf(task), () => ({ task, files }));
      if (message !== null) return fail({ code: 'TOO_LARGE', message });
    }
    return succeed(undefined);
  }

  async authorizeLimit(task: Task, request: Pending['request']): Promise<Answer<void>> {
    const newest = this.#deps.stateStore.taskNamed(task.name, tenantOf(task));
    return (
      (await request.authorize?.(limitEffects(newest, this.#limitOf(task, request)))) ?? succeed(undefined)
    );
  }

  #limitOf(task: Task, request: Pending['request']): number | null {
    const isRemoved =
      'changes' in request ? request.changes.max_running === null : request.removed?.includes('max_running');
    if (isRemoved) return null;
    return task.maxRunning ?? this.#deps.stateStore.maxRunning(keyOfFunction(task));
  }

  async #write(prepared: readonly Prepared[], write: WriteVersions): Promise<Answer<unknown>> {
    // An operator may have set the limit during the build.
    for (const { task, pending } of prepared) {
      const allowed = await this.authorizeLimit(task, pending.request);
      if (!allowed.ok) return allowed;
    }
    const conflict = prepared.map((each) => this.#conflictOf(each)).find((each) => each !== null);
    if (conflict !== undefined) return fail(conflict);
    const rows: Task[] = [];
    for (const { task, pending } of prepared.filter(({ isNew }) => isNew)) {
      const row = await this.seal(task, pending);
      if (!row.ok) return row;
      rows.push(row.value);
    }
    const fits = this.checkQuota(rows);
    const written = fits.ok ? await write(rows) : fits;
    if (written.ok)
      for (const { task, pending } of prepared) this.#published.set(keyOfFunction(task), pending.sequence);
    return written;
  }

  #conflictOf({ task, isNew, verification, probe, pending, kept }: Prepared): ApiFailure | null {
    const { request, previous, sequence } = pending;
    const newest = this.#deps.stateStore.taskNamed(task.name, tenantOf(task));
    const hasChanged = newest?.id !== previous?.id;
    // A route set or an alias may have taken the host name during the build.
    const host = requireOwnHost(this.#deps.stateStore, task);
    if (!host.ok) return host.error;
    if (hasChanged && ('changes' in request || isUnchanged(newest, task, pending, this.#deps)))
      return OUTDATED;
    if (hasChanged && sequence < (this.#published.get(keyOfFunction(task)) ?? 0)) {
      const message = `a later deployment of ${task.name} finished first and stays live; deploy again to replace it`;
      return { code: 'CONFLICT', message };
    }
    const isBroken = verification === 'failed' || probe?.answered === false;
    const own = task.given?.filter((part) => !kept.includes(part)) ?? [];
    return hasChanged && (!isNew || isBroken || !passesOnTheSame(previous, newest, own)) ? OUTDATED : null;
  }

  async #create(tasks: readonly Task[]): Promise<Answer<void>> {
    const { stateStore, propose } = this.#deps;
    for (const task of tasks) {
      const isStaged = stateStore.task(task.id)?.staged;
      const outcome = await propose({ type: 'task-create', task, ...(isStaged && { replacesStaged: true }) });
      if (!outcome.ok) return unavailable(outcome.error);
      if (!outcome.value.ok) return fail(STALE_KEY);
    }
    return succeed(undefined);
  }

  /** A rollback makes a copy, and only that can use the volume. An alias of the original would be left with 503. */
  async #moveAliases(copy: Task, authorize: Authorize): Promise<string[]> {
    const { stateStore, propose, clock, random } = this.#deps;
    const warnings: string[] = [];
    for (const stored of aliasesOfOriginal(stateStore, copy)) {
      if (!(await authorize([aliasEffect(stored)])).ok) continue;
      const alias = { ...stored, taskId: copy.id, revision: random.id(), updatedAtMs: clock.nowMs() };
      const outcome = await propose({ type: 'alias-put', alias, replaces: stored.revision });
      if (outcome.ok && outcome.value.ok)
        warnings.push(`${referenceOf(alias)} now points to this copy of its version, which has the volume`);
    }
    return warnings;
  }

  /**
   * Applies the concurrency limit, environments and profiles of a committed version. If the master fails first,
   * repeating the deployment completes these steps.
   */
  async #finish({ task: draft, isNew, pending, ...findings }: Prepared): Promise<Answer<Deployed>> {
    const { stateStore, tasks, nodes, propose } = this.#deps;
    const { id, name } = draft;
    const authorize = 'from' in pending.request && pending.request.authorize;
    const moved = authorize ? await this.#moveAliases(stateStore.task(id) ?? draft, authorize) : [];
    const { sha256 } = draft.deployment?.built?.source ?? draft;
    const tenant = tenantOf(draft);
    const limit = this.#limitOf(draft, pending.request);
    if (stateStore.versionsOf(name, tenant).some(({ maxRunning = null }) => maxRunning !== limit)) {
      const limited = await tasks.limit(id, limit);
      if (!limited.ok) return limited;
    }
    const renewed = await renewReferences(pending.request, this.#deps);
    if (!renewed.ok) return renewed;
    for (const environment of draft.deployment?.dependencies?.environments ?? [])
      if (withEnvironment(stateStore.task(id) ?? draft, environment) !== null)
        await propose({ type: 'task-environment', taskId: id, environment });
    const carryOver = await carryProfiles(this.#deps, pending.profiles, draft);
    // Delete the upload, because the version now retains the bundle. Deleting the version then frees the bundle's
    // storage quota at once.
    if (stateStore.files.get({ tenant, sha256 }) !== undefined)
      await propose({ type: 'file-delete', tenant, sha256 });
    await dropProducts(this.#deps, draft);
    const task =
      stateStore.versionsOf(name, tenant).find((each) => each.id === id) ?? stateStore.task(id) ?? draft;
    const { build, commandRuns, verification, probe, dropped, kept } = findings;
    const missing = missingForGuarantee(task, {
      profiles: stateStore.profiles(id),
      nodes: nodes(),
      neededWays: this.#deps.neededWays(task),
      wayLimit: Math.min(...wayQuotas(stateStore, task).map(({ ways }) => ways)),
    });
    const warnings = [
      ...findings.warnings,
      ...missing,
      ...endedWarnings(task, (caller) => stateStore.endedReferences.of(caller)),
      ...sandboxWarnings(task, nodes(), stateStore.tenants),
      ...(await this.#deps.excluded.warningsOf(task)),
    ];
    // A project's aliases were committed with its versions, so they exist by now.
    const hasAlias = (alias: string) =>
      stateStore.aliases.get({ tenant, functionName: name, name: alias }) !== undefined;
    warnings.push(...missingUrlAlias(task, hasAlias));
    warnings.push(...destinationWarnings(task, (other) => stateStore.taskNamed(other, tenant) !== undefined));
    warnings.push(...moved, ...pinnedAliases(stateStore, task, 'changes' in pending.request));
    if (probe?.warning) warnings.push(probe.warning);
    return succeed({
      task,
      isNew,
      carryOver,
      build,
      commandRuns,
      verification,
      probe,
      dropped,
      kept,
      warnings,
    });
  }
}
