/**
 * Selects the requests that a gateway reports for the request log, and counts the others. Each kind of request has a
 * rate for each function version, and a higher one for each top-level tenant. A rate is enforced by the time at which
 * the requests so far would have ended at that rate (the generic cell rate algorithm, ITU-T I.371).
 */

import { MAX_LOGGED_METHOD } from '../../../../protocols/schema/request-log.ts';
import { tenantOf, topTenantOf } from '../../../../protocols/schema/tenant.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import type { EndedRequest } from '../../entries/control.ts';
import type { HttpHead } from '../../http/exchange.ts';
import { loggablePath } from '../../http/http-headers.ts';
import { isPreferred, KINDS, kindOf } from '../../logs/request-kinds.ts';
import type { LoggedRequest, RequestBatch } from '../../routing/types.ts';

export const LOGGED_PER_SECOND = { ordinary: 10, preferred: 50 };
/** A burst may take the rate of this much time at once. */
export const BURST_MS = 10_000;
/** A tenant has the rates of this many versions. */
export const TENANT_FACTOR = 10;

const INTERVALS_MS = KINDS.map(
  (kind) => 1000 / LOGGED_PER_SECOND[isPreferred(kind) ? 'preferred' : 'ordinary'],
);

/** The arrays are indexed by kind. */
interface Sample extends Pick<RequestBatch, 'tenant' | 'reference'> {
  readonly dueMs: Float64Array;
  readonly omitted: Uint32Array;
  readonly requests: LoggedRequest[];
}

const hasRested = (dueMs: Float64Array, nowMs: number): boolean => dueMs.every((each) => each <= nowMs);

export class RequestSampler {
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #samples = new Map<string, Sample>();
  readonly #tenantsDueMs = new Map<string, Float64Array>();

  constructor(clock: Pick<Clock, 'nowMs'>) {
    this.#clock = clock;
  }

  /** Ignores a request whose function is unknown. */
  add({ method, url }: Pick<HttpHead, 'method' | 'url'>, ended: EndedRequest): void {
    const { task, refusal, requestId, status, durationMs, failed, monotonicMs } = ended;
    const sample = task
      ? this.#sampleOf(task.id, tenantOf(task), task.id)
      : refusal &&
        this.#sampleOf(`${refusal.tenant} ${refusal.reference}`, refusal.tenant, refusal.reference);
    if (sample === undefined) return;
    const kind = kindOf(status, durationMs, failed);
    if (this.#admit(sample, kind, monotonicMs))
      sample.requests.push({
        atMs: Math.floor(this.#clock.nowMs()),
        requestId,
        method: method.slice(0, MAX_LOGGED_METHOD),
        path: loggablePath(url),
        status,
        durationMs: Math.floor(10 * durationMs) / 10,
        failed,
      });
    else sample.omitted[kind] = (sample.omitted[kind] as number) + 1;
  }

  /** Returns what was added since the previous call. */
  take(monotonicMs: number): RequestBatch[] {
    const batches: RequestBatch[] = [];
    for (const [key, { tenant, reference, dueMs, omitted: counts, requests }] of this.#samples) {
      const omitted = KINDS.flatMap((kind, at) => (counts[at] ? { ...kind, count: counts[at] } : []));
      if (requests.length + omitted.length > 0)
        batches.push({ tenant, reference, requests: requests.splice(0), omitted });
      counts.fill(0);
      if (hasRested(dueMs, monotonicMs)) this.#samples.delete(key);
    }
    for (const [tenant, dueMs] of this.#tenantsDueMs)
      if (hasRested(dueMs, monotonicMs)) this.#tenantsDueMs.delete(tenant);
    return batches;
  }

  #sampleOf(key: string, tenant: string, reference: string): Sample {
    let sample = this.#samples.get(key);
    if (sample === undefined) {
      const { length } = KINDS;
      sample = {
        tenant,
        reference,
        dueMs: new Float64Array(length),
        omitted: new Uint32Array(length),
        requests: [],
      };
      this.#samples.set(key, sample);
    }
    return sample;
  }

  #admit({ tenant, dueMs }: Sample, kind: number, nowMs: number): boolean {
    const ownMs = dueMs[kind] as number;
    if (ownMs >= nowMs + BURST_MS) return false;
    const top = topTenantOf(tenant);
    const tenantDueMs = this.#tenantsDueMs.get(top) ?? new Float64Array(KINDS.length);
    const sharedMs = tenantDueMs[kind] as number;
    if (sharedMs >= nowMs + BURST_MS) return false;
    const intervalMs = INTERVALS_MS[kind] as number;
    dueMs[kind] = Math.max(ownMs, nowMs) + intervalMs;
    tenantDueMs[kind] = Math.max(sharedMs, nowMs) + intervalMs / TENANT_FACTOR;
    this.#tenantsDueMs.set(top, tenantDueMs);
    return true;
  }
}
