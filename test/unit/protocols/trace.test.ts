import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isSampled, readTraceParent, spanIdOf, traceIdOf } from '../../../protocols/schema/trace.ts';

const TRACE = '4bf92f3577b34da6a3ce929d0e0e4736';
const SPAN = '00f067aa0ba902b7';

test('readTraceParent parses a W3C traceparent, including later format versions', () => {
  const at = `00-${TRACE}-${SPAN}-01`;
  assert.equal(readTraceParent(at), at);
  assert.deepEqual([traceIdOf(at), spanIdOf(at), isSampled(at)], [TRACE, SPAN, true]);
  assert.equal(isSampled(`00-${TRACE}-${SPAN}-02`), false);
  assert.equal(readTraceParent(`cc-${TRACE}-${SPAN}-01-what-comes-next`), at);
});

test('readTraceParent returns null for an invalid traceparent', () => {
  for (const text of [
    undefined,
    ['00'],
    '',
    `ff-${TRACE}-${SPAN}-01`,
    `00-${TRACE}-${SPAN}-01-more`,
    `00-${'0'.repeat(32)}-${SPAN}-01`,
    `00-${TRACE}-${'0'.repeat(16)}-01`,
    `00-${TRACE.toUpperCase()}-${SPAN}-01`,
    `00-${TRACE}-${SPAN}`,
  ])
    assert.equal(readTraceParent(text), null, String(text));
});
