import assert from 'node:assert/strict';
import { test } from 'node:test';
import { rangeOf } from '../../../../../cli/time-range.ts';
import { combineLogs, parseCursor } from '../../../../../node/calls/routing/log-pages.ts';
import type { LogEntry } from '../../../../../protocols/schema/function-activity.ts';

const entry = (sequence: number): LogEntry => ({
  sequence,
  atMs: sequence,
  version: 1,
  requestId: null,
  stream: 'stdout',
  text: `line ${sequence}`,
});
const member = (name: string) => ({ id: name, name });

test('log pages contain every entry once and in order, even if nodes stop at different points', () => {
  const all = Array.from({ length: 7000 }, (_, index) => entry(index + 1));
  const nodes = [
    { name: 'a', limit: 2000, entries: all.filter(({ sequence }) => sequence % 3 !== 0) },
    { name: 'b', limit: 700, entries: all.filter(({ sequence }) => sequence % 3 === 0) },
  ];
  const seen: number[] = [];
  for (let page = { cursor: '', more: true }; page.more;) {
    const positions = parseCursor(page.cursor);
    const parts = nodes.map(({ name, limit, entries }) => {
      const left = entries.filter(({ sequence }) => sequence > (positions.get(name) ?? 0));
      const stoppedAt = left[limit - 1]?.sequence;
      const log = {
        entries: left.slice(0, limit),
        position: stoppedAt ?? 7000,
        gaps: [],
        ...(stoppedAt && { stoppedAt }),
      };
      return { member: member(name), log };
    });
    const next = combineLogs(parts, { isForward: true }, positions);
    seen.push(...next.entries.map(({ atMs }) => atMs));
    page = next;
  }
  assert.deepEqual(
    seen,
    all.map(({ atMs }) => atMs),
  );
});

test("merging logs keeps an unreachable node's cursor", () => {
  const parts = [{ member: member('up'), log: { entries: [entry(1), entry(3)], position: 3, gaps: [] } }];
  assert.equal(combineLogs(parts, {}, parseCursor('down-9')).cursor, 'down-9.up-3');
});

test('a log time range accepts ages and valid dates, and rejects anything else', () => {
  assert.deepEqual(rangeOf({ since: '30d', until: '2025-01-31 22:00+01:00' }, Date.UTC(2025, 1, 1)), {
    since: '2025-01-02T00:00:00.000Z',
    until: '2025-01-31T21:00:00.000Z',
  });
  for (const since of ['12', 'yesterday', '2025-02-30', '2025-13-01', '2025-01-31T25:00', ''])
    assert.throws(() => rangeOf({ since }), { exitCode: 2 }, since);
  assert.throws(() => rangeOf({ since: '1h', until: '2h' }), { exitCode: 2 });
});
