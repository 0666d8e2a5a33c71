/** Requests that read arrays: list, status, items and results. */

import type { FastifyRequest } from 'fastify';
import { sumOf } from '../../../../protocols/schema/statistics.ts';
import { pause } from '../../../base/lib/pause.ts';
import { ApiError, unwrap } from '../../../calls/http/errors.ts';
import { sees, tenantAccessOf } from '../../../calls/http/tenancy.ts';
import { type ArrayView, isFinished } from '../../../cluster/state/array-view.ts';
import { unknownArray } from '../../../master/arrays/context.ts';
import type { RunView } from '../../service/run-reader.ts';
import { clientSignal } from '../request-state.ts';
import {
  ItemPage,
  ItemQuery,
  type ItemResultJson,
  presentItems,
  presentOutcome,
  ResultPage,
} from '../schemas/array-items.ts';
import {
  ArrayList,
  ArrayListQuery,
  ArrayParams,
  ArrayStatus,
  ArrayWaitQuery,
  presentArray,
} from '../schemas/arrays.ts';
import { masterErrors } from '../schemas/fields.ts';
import { pageOf } from '../schemas/pages.ts';
import { limitWait } from '../wait-limit.ts';
import { visibleTo } from './caller.ts';
import { type App, type RouteContext, waitsWith } from './context.ts';
import { routeGroup } from './declare.ts';

const POLL_MS = 100;
/** A page of results ends when it exceeds this size or has taken this long. */
const PAGE_BYTES = 2 * 1024 ** 2;
const PAGE_MS = 5000;
const RESULTS_PER_TURN = 100;

/** Returns an array that the caller may see. Another tenant's array gives the same error as an unknown array. */
export function visibleArray(
  stateStore: RouteContext['stateStore'],
  request: FastifyRequest & { readonly params: { readonly array_id: string } },
): ArrayView {
  const id = request.params.array_id;
  const array = stateStore.arrays.get(id);
  return array !== undefined && sees(tenantAccessOf(request), array.header.spec)
    ? array
    : unwrap(unknownArray(id));
}

/**
 * Returns the size of a run's output.
 * @throws ApiError if the output could not be fetched, so that it is not presented as empty
 */
function outputBytes({ run, stdout, stderr, value }: RunView): number {
  if (run.result !== null && (stdout === null || stderr === null))
    throw new ApiError(
      'UNAVAILABLE',
      `no reachable node has the output of run ${run.spec.id}; try again later`,
    );
  return sumOf([stdout, stderr, value, run.result?.exception?.stack], (part) => part?.length ?? 0);
}

export function arrayReadRoutes(app: App, { stateStore, runReader, clock, stopping }: RouteContext): void {
  const route = routeGroup(app, 'arrays');

  route('GET', '/arrays', {
    operationId: 'listArrays',
    summary: 'List arrays',
    config: { scope: 'read' },
    querystring: ArrayListQuery,
    response: { 200: ArrayList, ...masterErrors() },
    handler: async (request) => {
      const visible = visibleTo(request, stateStore.arrays.all(), ({ header }) => header.spec);
      const { items, ...page } = pageOf(visible.reverse(), request.query, ({ header }) => header.spec);
      return { arrays: items.map(presentArray), ...page };
    },
  });

  route('GET', '/arrays/:array_id', {
    operationId: 'getArray',
    summary: 'Show an array, or wait for it',
    config: { scope: 'read', waitsFor: waitsWith('wait', 'GET /arrays/ID?wait') },
    params: ArrayParams,
    querystring: ArrayWaitQuery,
    response: { 200: ArrayStatus, ...masterErrors(404) },
    handler: async (request, reply) => {
      const deadlineMs = clock.monotonicMs() + limitWait(request, 1000 * (request.query.wait ?? 0), clock);
      const hungUp = clientSignal(reply);
      for (;;) {
        const array = visibleArray(stateStore, request);
        const leftMs = deadlineMs - clock.monotonicMs();
        if (isFinished(array) || leftMs <= 0 || hungUp.aborted || stopping.aborted)
          return presentArray(array);
        await pause(clock, Math.min(POLL_MS, leftMs), hungUp);
      }
    },
  });

  route('GET', '/arrays/:array_id/items', {
    operationId: 'listArrayItems',
    summary: 'List the states and run ids of the items of an array',
    config: { scope: 'read' },
    params: ArrayParams,
    querystring: ItemQuery,
    response: { 200: ItemPage, ...masterErrors(404) },
    handler: async (request) => presentItems(visibleArray(stateStore, request), request.query),
  });

  route('GET', '/arrays/:array_id/results', {
    operationId: 'listArrayResults',
    summary: 'List the items of an array with their output and return values',
    config: { scope: 'read', waitsFor: () => 'file transfer' },
    params: ArrayParams,
    querystring: ItemQuery,
    response: { 200: ResultPage, ...masterErrors(404) },
    handler: async (request) => {
      const array = visibleArray(stateStore, request);
      const { items, next } = presentItems(array, request.query);
      const deadlineMs = clock.monotonicMs() + PAGE_MS;
      const results: ItemResultJson[] = [];
      let bytes = 0;
      for (const item of items) {
        if (['pending', 'queued', 'running'].includes(item.state)) results.push(item);
        else if (item.run_id === null)
          results.push({
            ...item,
            error: item.state === 'cancelled' ? 'cancelled by request' : array.header.error,
          });
        else {
          const view = await runReader.view(item.run_id);
          bytes += view === null ? 0 : outputBytes(view);
          results.push({ ...item, ...(view === null ? { expired: true } : presentOutcome(view)) });
        }
        if (bytes > PAGE_BYTES || clock.monotonicMs() > deadlineMs) break;
        if (results.length % RESULTS_PER_TURN === 0) await pause(clock, 0);
      }
      return { results, next: items[results.length]?.index ?? next };
    },
  });
}
