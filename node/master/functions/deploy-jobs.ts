/**
 * Deployments in progress, by idempotency key. A deployment outlives its request, and repeating the request polls it.
 * The jobs are held in memory: after a failover, the repeated request starts the deployment again.
 */

import { createHash } from 'node:crypto';
import { type Answer, conflict, fail, succeed } from '../../../protocols/schema/outcome.ts';
import { isWithin, topTenantOf } from '../../../protocols/schema/tenant.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { incarnationOf } from '../../cluster/state/tenants.ts';
import type { CommandRun, DeployProgress, OnProgress } from './deploy-types.ts';

const RETAIN_MS = 600_000;
/** Sub-tenants count towards their top-level tenant, because a request can name any number of them. */
export const MAX_ACTIVE_PER_TENANT = 32;

interface Job<Result> {
  readonly tenant: string;
  readonly incarnation: number | undefined;
  readonly digest: string;
  readonly result: Promise<Answer<Result>>;
  progress: DeployProgress;
  finishedAtMs: number | null;
}

export interface DeployJobsDependencies<Request, Result> {
  readonly service: {
    deploy(request: Request & { jobId: string }, onProgress: OnProgress): Promise<Answer<Result>>;
  };
  readonly stateStore: Pick<StateStore, 'tenants'>;
  readonly clock: Clock;
}

export class DeployJobs<Request extends { readonly tenant: string }, Result> {
  readonly #deps: DeployJobsDependencies<Request, Result>;
  readonly #jobs = new Map<string, Job<Result>>();

  constructor(dependencies: DeployJobsDependencies<Request, Result>) {
    this.#deps = dependencies;
  }

  /**
   * Starts a deployment, or polls the one in progress.
   * @param waitMs how long to wait before reporting progress instead of the result; null means no limit
   */
  async deploy(
    request: Request,
    idempotencyKey: string,
    waitMs: number | null,
  ): Promise<Answer<Result | DeployProgress>> {
    const key = `${request.tenant} ${idempotencyKey}`;
    const found = this.#findOrStart(key, request);
    if (!found.ok) return found;
    const job = found.value;
    const done = new AbortController();
    const timeout =
      waitMs === null ? [] : [pause(this.#deps.clock, waitMs, done.signal).then(() => succeed(job.progress))];
    const answer = await Promise.race([job.result, ...timeout]).finally(() => done.abort());
    // Once a failure has been reported, the same idempotency key may try again.
    if (!answer.ok && this.#jobs.get(key) === job) this.#jobs.delete(key);
    return answer;
  }

  #findOrStart(key: string, request: Request): Answer<Job<Result>> {
    const { service, stateStore, clock } = this.#deps;
    const { tenant } = request;
    for (const [each, job] of this.#jobs) {
      const isExpired = job.finishedAtMs !== null && job.finishedAtMs + RETAIN_MS < clock.monotonicMs();
      if (isExpired || job.incarnation !== incarnationOf(stateStore.tenants, job.tenant))
        this.#jobs.delete(each);
    }
    // Omit the values of secrets from the comparison, because a caller could otherwise confirm a guessed secret.
    const compared = JSON.stringify(request, function (this: Record<string, unknown>, field, value) {
      const original = this[field];
      return original instanceof Uint8Array ? original.length : value;
    });
    const digest = createHash('sha256').update(compared).digest('hex');
    const known = this.#jobs.get(key);
    if (known?.digest === digest) return succeed(known);
    if (known !== undefined)
      return conflict('the Idempotency-Key belongs to a different deployment; use a new key');
    const top = topTenantOf(tenant);
    const active = [...this.#jobs.values()].filter(
      (job) => isWithin(job.tenant, top) && job.finishedAtMs === null,
    );
    if (active.length >= MAX_ACTIVE_PER_TENANT) {
      const message = `${top} already has ${MAX_ACTIVE_PER_TENANT} deployments in progress: try again later`;
      return fail({ code: 'QUEUE_FULL', message, retryAfterSeconds: 5 });
    }
    const commandRuns: CommandRun[] = [];
    const result = service
      .deploy({ ...request, jobId: `${key} ${digest}` }, (progress) => {
        const { stage, runId } = progress;
        if (runId !== null && (stage === 'build' || stage === 'release')) commandRuns.push({ stage, runId });
        job.progress = { ...progress, ...(commandRuns.length > 0 && { commandRuns }) };
      })
      .finally(() => {
        job.finishedAtMs = clock.monotonicMs();
      });
    const job: Job<Result> = {
      tenant,
      incarnation: incarnationOf(stateStore.tenants, tenant),
      digest,
      result,
      progress: { stage: 'inspect', runId: null },
      finishedAtMs: null,
    };
    this.#jobs.set(key, job);
    return succeed(job);
  }
}
