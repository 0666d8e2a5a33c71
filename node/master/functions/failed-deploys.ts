/**
 * The recent failed deployments, for owners who did not see the response, such as after a deploy from CI. They are held
 * in the master's memory, so a failover forgets them.
 */

import { posix } from 'node:path';
import { parseImageReference } from '../../../protocols/schema/oci-image.ts';
import type { Answer, ApiFailure } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Clock, Random } from '../../base/lib/ports.ts';
import { TenantLru } from '../../base/lib/tenant-shares.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { incarnationOf } from '../../cluster/state/tenants.ts';
import { isTenant } from '../access/tenants.ts';
import { functionNameOf } from '../inputs/submission.ts';
import { OUTDATED, SIBLING_FAILED } from './deploy-commit.ts';
import { DeployService, type DeployServiceDependencies } from './deploy-service.ts';
import type { Deployed, DeployProgress, OnProgress, Prepared, VersionRequest } from './deploy-types.ts';

export const FAILURE_LIMITS = { perTenant: 20, total: 500, outputCharacters: 16_384, summaryCharacters: 300 };

interface Attempt {
  readonly tenant: string;
  readonly functionName: string;
  readonly stage: DeployProgress['stage'] | 'commit';
  readonly runId: string | null;
}

export interface FailedDeploy extends Attempt {
  readonly id: string;
  readonly failedAtMs: number;
  readonly summary: string;
  readonly output: string;
  /** Whether a later deployment of the function has succeeded, or the function was deleted. */
  readonly superseded: boolean;
}

export interface FailedDeploysDependencies {
  readonly stateStore: Pick<StateStore, 'tenants'>;
  readonly clock: Pick<Clock, 'nowMs'>;
  readonly random: Pick<Random, 'id'>;
}

interface Entry {
  readonly key: number;
  /** Tells a tenant from a deleted one of the same name. */
  readonly owner: number | undefined;
  failure: FailedDeploy;
}

export class FailedDeploys {
  readonly #deps: FailedDeploysDependencies;
  readonly #entries = new TenantLru<number, Entry>(FAILURE_LIMITS.total);
  #added = 0;

  constructor(dependencies: FailedDeploysDependencies) {
    this.#deps = dependencies;
  }

  /** Newest first. */
  list(): readonly FailedDeploy[] {
    for (const { key, owner, failure } of this.#entries.values())
      if (owner !== this.#ownerOf(failure.tenant)) this.#entries.delete(key);
    return this.#entries
      .values()
      .map(({ failure }) => failure)
      .reverse();
  }

  add(attempt: Attempt, { message }: Pick<ApiFailure, 'message'>): void {
    const { stateStore, clock, random } = this.#deps;
    const { tenant } = attempt;
    if (!isTenant(stateStore, tenant)) return;
    const failure = {
      ...attempt,
      id: random.id(),
      failedAtMs: clock.nowMs(),
      superseded: false,
      summary: shorten(message.split('\n', 1).join(''), FAILURE_LIMITS.summaryCharacters),
      output: shorten(message, FAILURE_LIMITS.outputCharacters),
    };
    const displaced = this.#entries
      .values()
      .filter((each) => each.failure.tenant === tenant)
      .at(-FAILURE_LIMITS.perTenant);
    if (displaced !== undefined) this.#entries.delete(displaced.key);
    const key = this.#added++;
    this.#entries.set(tenant, key, { key, owner: this.#ownerOf(tenant), failure });
  }

  supersede(tenant: string, name: string): void {
    for (const entry of this.#entries.values())
      if (entry.failure.tenant === tenant && entry.failure.functionName === name)
        entry.failure = { ...entry.failure, superseded: true };
  }

  #ownerOf(tenant: string): number | undefined {
    return incarnationOf(this.#deps.stateStore.tenants, tenant);
  }
}

/** Drops the middle, because a message starts with the problem and ends with the last output. */
function shorten(text: string, length: number): string {
  if (text.length <= length) return text;
  return `${text.slice(0, length / 2)}…${text.slice(1 - length / 2)}`.toWellFormed();
}

/** The function's name as far as the request tells it. The code's own configuration may have another. */
function requestedName(request: VersionRequest): string {
  if ('changes' in request) return request.name;
  const { config, fileName } = request;
  if (config.name !== undefined || fileName !== undefined)
    return config.name ?? functionNameOf(fileName ?? '');
  const reference = parseImageReference(config.image ?? '');
  return reference.ok ? posix.basename(reference.value.repository) : 'unnamed';
}

/** Records the outcome of every deployment: of one function, of a project, and through Lambda's API. */
export class RecordingDeployService extends DeployService {
  readonly failures: FailedDeploys;

  constructor(dependencies: DeployServiceDependencies) {
    super(dependencies);
    this.failures = new FailedDeploys(dependencies);
  }

  override async prepare(
    request: VersionRequest,
    onProgress?: OnProgress,
    sequence?: number,
  ): Promise<Answer<Prepared>> {
    let functionName = requestedName(request);
    let reached: DeployProgress = { stage: 'inspect', runId: null };
    const amend = (task: Task): Task => {
      functionName = task.name;
      return request.amend?.(task) ?? task;
    };
    const report: OnProgress = (progress) => {
      reached = progress;
      onProgress?.(progress);
    };
    const prepared = await super.prepare({ ...request, amend }, report, sequence);
    // A request that names no function or upload, or that lacks a scope, says nothing about the function's health.
    const isOwn = !prepared.ok && prepared.error !== SIBLING_FAILED;
    if (isOwn && prepared.error.code !== 'NOT_FOUND' && prepared.error.code !== 'FORBIDDEN')
      this.failures.add(
        { tenant: request.tenant, functionName, stage: reached.stage, runId: reached.runId },
        prepared.error,
      );
    return prepared;
  }

  override async commit(
    ...[prepared, ...rest]: Parameters<DeployService['commit']>
  ): Promise<Answer<readonly Deployed[]>> {
    const committed = await super.commit(prepared, ...rest);
    for (const { task } of prepared) {
      const tenant = tenantOf(task);
      const functionName = task.name;
      if (committed.ok) this.failures.supersede(tenant, functionName);
      else if (committed.error !== OUTDATED)
        this.failures.add({ tenant, functionName, stage: 'commit', runId: null }, committed.error);
    }
    return committed;
  }
}
