/**
 * Accepts arrays (many runs of one function, one per item). Every item is validated and committed before the first one
 * runs, so acceptance is all or nothing.
 */

import { createHash } from 'node:crypto';
import {
  type ArrayCommand,
  type ArraySpec,
  MAX_ARRAY_BYTES,
  MAX_CHUNK_BYTES,
} from '../../../protocols/schema/array.ts';
import { type Answer, conflict, fail, succeed } from '../../../protocols/schema/outcome.ts';
import { DEFAULT_TENANT } from '../../../protocols/schema/tenant.ts';
import { pause } from '../../base/lib/pause.ts';
import { TenantMutex } from '../../base/lib/tenant-shares.ts';
import { type ArrayView, bytesOf, rangeItem, specBytes } from '../../cluster/state/array-view.ts';
import { STALE_KEY } from '../access/secret-service.ts';
import { isTenant, unknownTenant } from '../access/tenants.ts';
import { shapesCode, trustOfRun } from '../access/trusted-code.ts';
import { resolveFunction } from '../names.ts';
import { unavailable } from '../propose.ts';
import type { SubmitRequest } from '../requests.ts';
import { type ArrayDependencies, findArray, submissionOf } from './context.ts';
import { planEviction } from './limits.ts';

export interface ArrayRequest extends Omit<SubmitRequest, 'parameters'>, Pick<ArraySpec, 'size' | 'range'> {
  /** The first items as JSON text; empty for a range. */
  readonly items: readonly string[];
}

/** Items that are validated in one turn of the event loop. */
const ITEMS_PER_TURN = 50;

const digestOf = (value: unknown): string => createHash('sha256').update(JSON.stringify(value)).digest('hex');

export class ArrayIntake {
  readonly #deps: ArrayDependencies;
  readonly #commits = new TenantMutex();

  constructor(dependencies: ArrayDependencies) {
    this.#deps = dependencies;
  }

  async create(request: ArrayRequest): Promise<Answer<ArrayView>> {
    // Omit relative deadlines and the trace from the digest, because they differ between repeats of a request. Omit
    // the values of secrets too, because a hash would allow guessing them.
    const {
      startByMs: _start,
      finishByMs: _finish,
      traceparent: _trace,
      within: _within,
      secrets,
      ...stable
    } = request;
    const digest = digestOf([stable, secrets.map(({ name, value }) => [name, value.length])]);
    const known = this.#deps.stateStore.arrays.withKey(
      request.tenant ?? DEFAULT_TENANT,
      request.idempotencyKey,
    );
    const created = known ? succeed(known) : await this.#create(request, digest);
    if (!created.ok) return created;
    const { spec } = created.value.header;
    if (spec.digest !== digest)
      return conflict(
        `the Idempotency-Key already created array ${spec.id} from a different request; use a new key`,
      );
    return request.items.length === 0 ? created : this.#append(created.value, 0, request.items);
  }

  async #create(request: ArrayRequest, digest: string): Promise<Answer<ArrayView>> {
    const { stateStore, secretService, random, clock } = this.#deps;
    const {
      tenant = DEFAULT_TENANT,
      functionName,
      secrets,
      idempotencyKey,
      size,
      range,
      items,
      untrusted: _,
      ...template
    } = request;
    if (!isTenant(stateStore, tenant)) return unknownTenant(tenant);
    const task = resolveFunction(stateStore, { tenant, name: functionName });
    if (!task.ok) return task;
    const trust = trustOfRun(task.value, shapesCode(task.value, request), this.#deps);
    if (!trust.ok) return trust;
    const alias = stateStore.aliasNamed(functionName, tenant);
    const isNumbered = alias === undefined && functionName !== task.value.name;
    const id = random.id();
    const sealed = await secretService.seal(`array ${id}`, secrets);
    if (!sealed.ok) return sealed;
    const array: ArraySpec = {
      id,
      tenant,
      size,
      range,
      template: { ...template, ...trust.value },
      idempotencyKey,
      digest,
      functionName: task.value.name,
      ...(alias && { alias: alias.name }),
      taskId: task.value.id,
      ...(isNumbered && { isExact: true }),
      secrets: sealed.value,
      createdAtMs: clock.nowMs(),
    };
    // The items of a range differ only in one number, so validating the first and the last is enough.
    for (const index of range ? [0, size - 1] : [0]) {
      const valid = await this.#validate(array, index, range ? [rangeItem(range, index)] : items);
      if (!valid.ok) return valid;
    }
    const committed = await this.#commit(
      { type: 'array-create', array },
      tenant,
      specBytes(array) + bytesOf(items),
    );
    if (!committed.ok) return committed;
    const stored = stateStore.arrays.get(id) ?? stateStore.arrays.withKey(tenant, idempotencyKey);
    return stored ? succeed(stored) : fail(STALE_KEY);
  }

  /** Adds a chunk of items. Repeating a chunk has no effect. The array starts to run once its last item is added. */
  async append(id: string, offset: number, items: readonly string[]): Promise<Answer<ArrayView>> {
    const found = findArray(this.#deps.stateStore, id);
    if (!found.ok) return found;
    const { spec, uploaded } = found.value.header;
    if (offset > uploaded) return misplaced(found.value, offset, items.length);
    const valid = offset === uploaded ? await this.#validate(spec, offset, items) : null;
    return valid?.ok === false ? valid : this.#append(found.value, offset, items);
  }

  async #append(array: ArrayView, offset: number, items: readonly string[]): Promise<Answer<ArrayView>> {
    const { spec, uploaded } = array.header;
    const chunk = { offset, digest: digestOf(items), items };
    if (offset === uploaded) {
      const bytes = bytesOf(items);
      if (array.itemBytes + bytes > MAX_ARRAY_BYTES)
        return fail({
          code: 'TOO_LARGE',
          message: `the items of an array may total ${MAX_ARRAY_BYTES / 1024 ** 2} MiB; split it, or pass shared data as an input file`,
        });
      const atMs = this.#deps.clock.nowMs();
      const committed = await this.#commit(
        { type: 'array-append', arrayId: spec.id, chunk, atMs },
        spec.tenant,
        bytes,
      );
      if (!committed.ok) return committed;
    }
    const isStored = array.chunks.some((each) => each.offset === offset && each.digest === chunk.digest);
    return isStored ? succeed(array) : misplaced(array, offset, items.length);
  }

  async #validate(spec: ArraySpec, offset: number, items: readonly string[]): Promise<Answer<void>> {
    for (const [at, parameters] of items.entries()) {
      if (at > 0 && at % ITEMS_PER_TURN === 0) await pause(this.#deps.clock, 0);
      const valid = await this.#deps.runs.validate(submissionOf(spec, parameters));
      if (valid.ok) continue;
      const { code, message } = valid.error;
      return code === 'BAD_REQUEST' || code === 'TOO_LARGE'
        ? fail({ code, message: `item ${offset + at}: ${message}` })
        : valid;
    }
    if (bytesOf(items) <= MAX_CHUNK_BYTES) return succeed(undefined);
    return fail({
      code: 'TOO_LARGE',
      message: `the items of one request may total ${MAX_CHUNK_BYTES / 1024} KiB; give "size", and send the rest to /arrays/{array_id}/items`,
    });
  }

  /** Commits are serialized, so that concurrent requests cannot exceed a tenant's limits together. */
  #commit(command: ArrayCommand, tenant: string, bytes: number): Promise<Answer<void>> {
    const { stateStore, propose, clock } = this.#deps;
    return this.#commits.take(tenant, async (): Promise<Answer<void>> => {
      const evicted = planEviction(stateStore.arrays.all(), tenant, {
        arrays: command.type === 'array-create' ? 1 : 0,
        bytes,
      });
      if (!evicted.ok) return evicted;
      await Promise.all(
        evicted.value.map((arrayId) => propose({ type: 'array-delete', arrayId, atMs: clock.nowMs() })),
      );
      const outcome = await propose(command);
      return outcome.ok ? succeed(undefined) : unavailable(outcome.error);
    });
  }
}

function misplaced(
  { header: { spec, uploaded, cancelled } }: ArrayView,
  offset: number,
  count: number,
): Answer<never> {
  const problem = cancelled
    ? 'was cancelled; create a new one'
    : offset < uploaded
      ? `already has different items at offset ${offset}; create a new one, with a new Idempotency-Key`
      : `has ${uploaded} of its ${spec.size} items, so ${count} more do not fit at offset ${offset}`;
  return conflict(`array ${spec.id} ${problem}`);
}
