/** What a call leaves behind: statistics, metrics, logs and spans. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import type { Behaviour, Cell } from './cell.ts';
import type { Result } from './client.ts';
import { settled } from './patience.ts';

async function countsOf({ site, entry: { program, route } }: Cell): Promise<Record<string, number>> {
  const [metrics, { total }] = await Promise.all([
    site.metrics(),
    site.api('GET', `/functions/${program}/stats`),
  ]);
  const invocations = (outcome: string): number =>
    metrics('fsched_invocation_duration_seconds_count', { function: program, outcome });
  return {
    'calls in the statistics': total.calls,
    'errors in the statistics': total.errors,
    'successes in the metrics': invocations('success'),
    'errors in the metrics': invocations('error'),
    'requests in the metrics': metrics('fsched_http_request_duration_seconds_count', { route }),
  };
}

async function logOf({ site, entry }: Cell, { requestId }: Result, expected: string): Promise<string> {
  const read = async (): Promise<string> => {
    const { entries } = await site.api('GET', `/functions/${entry.program}/logs?request_id=${requestId}`);
    return entries.map(({ text }: { readonly text: string }) => text).join('');
  };
  return settled(read, (text) => text.includes(expected));
}

export const RECORDS: readonly Behaviour[] = [
  {
    // This behaviour is the first of the table, because it must not see late reports of abandoned calls.
    name: 'each call is counted exactly once, as a success or as an error',
    async check(cell) {
      const before = await countsOf(cell);
      const untagged = cell.untagged;
      const results = await cell.each((client, index) =>
        client.call({ tag: cell.tag(), ...(index === 0 && { action: 'fail' }) }),
      );
      assert.deepEqual(
        [results[0]?.status, results.map(({ report }) => report !== null)],
        [cell.entry.failedStatus, [false, true, true, true]],
      );
      const calls = results.length + cell.untagged - untagged;
      const added = [calls, 1, calls - 1, 1, calls];
      const expected = Object.fromEntries(
        Object.entries(before).map(([name, count], at) => [name, count + (added[at] ?? 0)]),
      );
      await cell.prove();
      const counts = await settled(
        () => countsOf(cell),
        (now) => Object.entries(expected).every(([name, count]) => (now[name] ?? 0) >= count),
      );
      assert.deepEqual(counts, expected);
    },
  },
  {
    name: "a response has the function's request id, which finds the output of that call alone",
    except: ({ program }) => program === 'server' && "a server's output does not name its request",
    async check(cell) {
      await cell.each(async (client) => {
        const tag = cell.tag();
        const result = await client.ok({ tag, log: tag });
        assert.equal(result.requestId, result.report.requestId);
        assert.equal(await logOf(cell, result, tag), `${tag}\n`);
      });
    },
  },
  {
    name: 'the request id of a failed call finds what the function printed',
    async check(cell) {
      await cell.each(async (client, index) => {
        if (index > 0) return;
        const tag = cell.tag();
        const result = await client.call({ tag, action: 'fail', log: `traceback ${tag}` });
        assert.match(await logOf(cell, result, tag), new RegExp(`traceback ${tag}`));
      });
    },
  },
  {
    name: 'the request log has a failed call once, under its request id',
    async check(cell) {
      await cell.each(async (client, index) => {
        if (index > 0) return;
        const { site, entry } = cell;
        const { requestId } = await client.call({ tag: cell.tag(), action: 'fail' });
        const { entries } = await settled(
          () => site.api('GET', `/functions/${entry.program}/requests?status=failed&request_id=${requestId}`),
          (log) => log.entries.length > 0,
        );
        const { method, url } = entry.request('main', {});
        assert.partialDeepStrictEqual(entries, [{ method, path: url, status: entry.failedStatus }]);
        assert.equal(entries.length, 1);
      });
    },
  },
  {
    name: "a call has one request span under the client's span, and one invoke span under that",
    except: (_entry, { hasTls }) => !hasTls && 'this daemon exports no spans',
    // Spans are exported every few seconds.
    groupBy: () => '',
    async check(cell) {
      const calls: { traceId: string; name: string; requestId: string }[] = [];
      const parent = '00f067aa0ba902b7';
      for (const entry of cell.entries)
        await cell.inPlace(() =>
          cell.each(
            async (client) => {
              const traceId = randomBytes(16).toString('hex');
              const { report } = await client.ok({
                tag: cell.tag(),
                headers: { traceparent: `00-${traceId}-${parent}-01` },
              });
              calls.push({
                traceId,
                name: `${entry.request('main', {}).method} ${entry.routePath ?? entry.route}`,
                requestId: report.requestId,
              });
            },
            { entries: [entry] },
          ),
        );
      for (const { traceId, name, requestId } of calls) {
        const spans = await settled(
          () => cell.site.collector.spans.filter((span) => span.traceId === traceId),
          ({ length }) => length >= 2,
        );
        assert.deepEqual(spans.map((span) => span.name).sort(), [name, 'invoke']);
        const [request, invoke] = [name, 'invoke'].map((wanted) =>
          spans.find((span) => span.name === wanted),
        );
        assert.deepEqual(
          [
            request?.parentSpanId,
            invoke?.parentSpanId,
            invoke?.attributes['faas.invocation_id'],
            request?.error,
            invoke?.error,
          ],
          [parent, request?.spanId, requestId, null, null],
          name,
        );
      }
    },
  },
];
