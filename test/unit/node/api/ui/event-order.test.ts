import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withEvent } from '../../../../../node/api/ui/event-order.ts';

/** Takes the second of each event in the order of arrival, and returns their names in the order shown. */
function shown(seconds: Readonly<Record<string, number | null>>): string {
  let events: readonly { readonly name: string; readonly at: string | null }[] = [];
  for (const [name, second] of Object.entries(seconds))
    events = withEvent(events, { name, at: second === null ? null : new Date(second * 1000).toISOString() });
  return events.map(({ name }) => name).join('');
}

test('an event that arrives late is shown below those that happened after it', () => {
  assert.equal(shown({ a: 1, b: 3, c: 4, d: 2 }), 'cbda');
  assert.equal(shown({ a: 2, b: 1 }), 'ab');
});

test('events with the same time or without one keep their order of arrival', () => {
  assert.equal(shown({ a: 1, b: 1 }), 'ba');
  assert.equal(shown({ a: 1, b: null, c: 2 }), 'cba');
  assert.equal(shown({ a: 1, b: 3, c: null, d: 2 }), 'cbda');
});
