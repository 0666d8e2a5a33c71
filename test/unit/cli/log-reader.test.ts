/** How the CLI pages through a log and follows it. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { type LogPage, type LogReading, type PageQuery, readLogs } from '../../../cli/log-reader.ts';
import { isolate } from './run-command.ts';

type Entry = { readonly at: string };
const at = (second: number): Entry => ({ at: `2025-01-31T12:00:0${second}.000Z` });

/** Reads these pages, and follows the log until it has polled `polls` times. */
async function read(
  t: TestContext,
  extent: LogReading<Entry>['extent'],
  pages: Partial<LogPage<Entry>>[],
  polls = 1,
) {
  using own = isolate(t);
  const queries: PageQuery[] = [];
  const entries: Entry[] = [];
  let polled = 0;
  await readLogs<Entry>({
    what: 'logs',
    functions: ['f'],
    extent,
    get follow() {
      return ++polled < polls;
    },
    empty: 'nothing',
    async load(_name, query) {
      const page = pages[queries.length] ?? assert.fail('there is no further page');
      return { entries: [], more: false, cursor: `n-${queries.push(query)}`, ...page };
    },
    print: (entry) => entries.push(entry),
  });
  return { queries, entries, notes: own.printed.stderr };
}

test('a selection that exceeds the newest page is read again from its oldest entry', async (t) => {
  const pages = [{ entries: [at(2)], more: true }, { entries: [at(1)], more: true }, { entries: [at(2)] }];
  const { queries, entries, notes } = await read(t, 'auto', pages);
  assert.deepEqual(entries, [at(1), at(2)]);
  assert.deepEqual(queries.slice(1), [
    { cursor: undefined, from: 'oldest' },
    { cursor: 'n-2', from: 'oldest' },
  ]);
  assert.equal(notes, '');
});

test('following prints new entries, and names an unreachable node once', async (t) => {
  const pages = [1, 2].map((second) => ({ entries: [at(second)], unreachable: ['b'] }));
  const { queries, entries, notes } = await read(t, 'newest', pages, 2);
  assert.deepEqual(entries, [at(1), at(2)]);
  assert.deepEqual(queries[1], { cursor: 'n-1', from: 'oldest' });
  assert.equal(notes.match(/node b did not respond/g)?.length, 1);
});
