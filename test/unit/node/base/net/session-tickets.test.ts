import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createSecureContext } from 'node:tls';
import { FirstContexts, MAX_SPARE_CONTEXTS } from '../../../../../node/base/net/session-tickets.ts';

test('no two handshakes share a first context, and a bounded number of them is reused', () => {
  const contexts = new FirstContexts(createSecureContext);
  const takeMany = () => new Set(Array.from({ length: MAX_SPARE_CONTEXTS + 1 }, () => contexts.take()));
  const earlier = takeMany();
  for (const context of earlier) contexts.putBack(context);
  const later = takeMany();
  assert.equal(later.size, MAX_SPARE_CONTEXTS + 1);
  assert.equal(later.intersection(earlier).size, MAX_SPARE_CONTEXTS);
});
