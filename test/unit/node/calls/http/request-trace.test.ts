import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { test } from 'node:test';
import type { FastifyReply, FastifyRequest } from 'fastify';
import type { Tracing } from '../../../../../node/base/tracing/tracing.ts';
import {
  beginRequestSpan,
  traceIdOfRequest,
  traceOf,
  traceRequest,
} from '../../../../../node/calls/http/request-trace.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const TRACE = 'a'.repeat(32);
const [CALLER, OWN] = ['1', '2'].map((digit) => `00-${TRACE}-${digit.repeat(16)}-01`);

/** Serves a request for 5 ms. With a status of null, its client disconnects. */
function serve(method: string, traceparent: string | undefined, status: number | null) {
  const clock = FakeClock.at(1000);
  const spans: Parameters<Tracing['record']>[0][] = [];
  const tracing = { within: () => OWN, record: spans.push.bind(spans) } as unknown as Tracing;
  const request = {
    method,
    headers: { traceparent },
    routeOptions: { url: '/runs' },
  } as unknown as FastifyRequest;
  const raw = Object.assign(new EventEmitter(), {
    writableFinished: status !== null,
    statusCode: status ?? 200,
  });
  traceRequest(request, { raw } as unknown as FastifyReply, { tracing, clock });
  clock.advance(5);
  raw.emit('close');
  return { spans, passedOn: traceOf(request), logged: traceIdOfRequest(request) };
}

test("a request's span is a child of its caller's, and the parent of the work that follows", () => {
  assert.partialDeepStrictEqual(serve('GET', CALLER, 200), {
    spans: [{ at: OWN, cause: CALLER, fromMs: 1000, toMs: 1005, name: 'GET /runs' }],
    passedOn: { traceparent: OWN },
    logged: TRACE,
  });
});

test('there is no span for a read without a valid trace context, or on a node without tracing', () => {
  assert.deepEqual(serve('GET', 'invalid', 200), { spans: [], passedOn: {}, logged: undefined });
  assert.equal(beginRequestSpan({ clock: new FakeClock() }, 'POST', '/runs', null), null);
});

test('the span of a write is an error only for a server error or a disconnect', () => {
  assert.deepEqual(
    [499, 500, null]
      .flatMap((status) => serve('POST', undefined, status).spans)
      .map(({ error, attributes }) => [error, attributes?.['http.response.status_code']]),
    [
      [null, 499],
      ['status 500', 500],
      ['the client disconnected', undefined],
    ],
  );
});
