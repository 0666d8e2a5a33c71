/** Requests that create or change an array. */

import type { Static } from 'typebox';
import { MAX_ARRAY_ITEMS } from '../../../../protocols/schema/array.ts';
import { memberSource } from '../../../base/lib/json-source.ts';
import { ApiError, unwrap } from '../../../calls/http/errors.ts';
import { traceOf } from '../../../calls/http/request-trace.ts';
import type { ArrayRequest } from '../../../master/arrays/intake.ts';
import { idempotencyKey } from '../request-state.ts';
import {
  AppendBody,
  ArrayBody,
  ArrayParams,
  ArrayStatus,
  presentArray,
  RetryAnswer,
  RetryBody,
} from '../schemas/arrays.ts';
import { masterErrors } from '../schemas/fields.ts';
import { visibleArray } from './array-reads.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';
import { toSubmission } from './execution.ts';

const config = { repeatable: true, scope: 'submit' } as const;

const invalid = (message: string): ApiError => new ApiError('BAD_REQUEST', message);

function toContent(
  { range, items, size }: Static<typeof ArrayBody>,
  parameters: string | null,
): Pick<ArrayRequest, 'size' | 'range' | 'items'> {
  if (items !== undefined) {
    if (range !== undefined || parameters !== null)
      throw invalid('"items" cannot be combined with "range" or "parameters"');
    if (size !== undefined && size < items.length)
      throw invalid(`"size" is ${size}, but there are ${items.length} items`);
    return { size: size ?? items.length, range: null, items };
  }
  if (range === undefined || size !== undefined)
    throw invalid('give either "range", or "items" with an optional "size"');
  const { first, last, step = 1 } = range;
  const length = Math.floor((last - first) / step) + 1;
  if (length < 1 || length > MAX_ARRAY_ITEMS)
    throw invalid(`"range" must cover 1 to ${MAX_ARRAY_ITEMS} numbers in ascending order`);
  if (
    parameters !== null &&
    (!parameters.startsWith('{') || memberSource(parameters, 'array_index') !== null)
  )
    throw invalid('"range" adds array_index to "parameters", which must be an object without that key');
  return { size: length, range: { first, step, parameters: parameters ?? '{}' }, items: [] };
}

export function arrayRoutes(app: App, { master, stateStore, clock }: RouteContext): void {
  const route = routeGroup(app, 'arrays');

  route('POST', '/arrays', {
    operationId: 'createArray',
    summary: 'Submit an array',
    description:
      'Accepts all items or none, however full the queue is. The error for an invalid item starts with "item INDEX:", counted from 0.',
    config,
    body: ArrayBody,
    response: { 202: ArrayStatus, ...masterErrors(404, 409, 422) },
    handler: async (request, reply) => {
      const { parameters, ...shared } = toSubmission(request.body, request, clock.nowMs());
      const asked = {
        ...shared,
        ...toContent(request.body, parameters),
        ...traceOf(request),
        idempotencyKey: idempotencyKey(request),
      };
      const status = presentArray(unwrap(await master.run(({ arrays }) => arrays.intake.create(asked))));
      return reply.code(202).header('location', `/arrays/${status.array_id}`).send(status);
    },
  });

  route('POST', '/arrays/:array_id/items', {
    operationId: 'uploadArrayItems',
    summary: 'Upload more items of an array',
    description: 'The array starts when it has `size` items. Repeating a request has no effect.',
    config,
    params: ArrayParams,
    body: AppendBody,
    response: { 202: ArrayStatus, ...masterErrors(404, 409, 422) },
    handler: async (request, reply) => {
      const { id } = visibleArray(stateStore, request).header.spec;
      const { offset, items } = request.body;
      const answer = await master.run(({ arrays }) => arrays.intake.append(id, offset, items));
      return reply.code(202).send(presentArray(unwrap(answer)));
    },
  });

  route('POST', '/arrays/:array_id/cancel', {
    operationId: 'cancelArray',
    summary: 'Cancel the unfinished items of an array',
    description:
      'The array is `cancelling` until all its runs have ended. A finished array is left as it is.',
    config: { scope: 'submit' },
    params: ArrayParams,
    response: { 202: ArrayStatus, ...masterErrors(404) },
    handler: async (request, reply) => {
      const { id } = visibleArray(stateStore, request).header.spec;
      return reply.code(202).send(presentArray(unwrap(await master.run(({ arrays }) => arrays.cancel(id)))));
    },
  });

  route('POST', '/arrays/:array_id/retry-failed', {
    operationId: 'retryArray',
    summary: 'Retry the failed items of an array',
    description:
      'Each item that failed, timed out or was lost gets a new run with its original parameters, secrets and options.',
    config,
    params: ArrayParams,
    body: RetryBody,
    response: { 202: RetryAnswer, ...masterErrors(404, 409) },
    handler: async (request, reply) => {
      const { id } = visibleArray(stateStore, request).header.spec;
      const { include_cancelled: includeCancelled = false, latest = false } = request.body;
      const asked = { key: idempotencyKey(request), includeCancelled, latest };
      const { array, count } = unwrap(await master.run(({ arrays }) => arrays.retry(id, asked)));
      return reply.code(202).send({ retried: count, array: presentArray(array) });
    },
  });

  route('DELETE', '/arrays/:array_id', {
    operationId: 'deleteArray',
    summary: 'Delete an array that is not active',
    description: 'Drops the parameters and secrets that it keeps for retries. Its runs remain.',
    config: { scope: 'submit' },
    params: ArrayParams,
    response: { 200: ArrayStatus, ...masterErrors(404, 409) },
    handler: async (request) => {
      const array = visibleArray(stateStore, request);
      unwrap(await master.run(({ arrays }) => arrays.delete(array.header.spec.id)));
      return presentArray(array);
    },
  });
}
