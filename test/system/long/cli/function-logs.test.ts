import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bundle, serving } from './command-fixture.ts';

const at = '2025-01-31T12:00:00.000Z';
const page = (text: string, rest: object = {}) => ({
  entries: [{ at, version: 1, request_id: 'abc', stream: 'stdout', text, node: 'n1' }],
  cursor: text,
  unreachable: [],
  ...rest,
});

/** Asks for the logs of one call from a node that gives these responses in turn. */
async function logsOfCall(...pages: object[]) {
  const queries: object[] = [];
  await using node = await serving(({ url = '' }, response) => {
    queries.push(Object.fromEntries(new URLSearchParams(url.split('?')[1])));
    const headers = { 'content-type': 'application/json', connection: 'close' };
    response.writeHead(200, headers).end(JSON.stringify(pages.shift()));
  });
  const { exitCode, stdout, stderr } = await bundle.run([
    'logs',
    '--function',
    'f',
    '--request',
    'abc',
    '--api',
    node.url,
  ]);
  assert.equal(exitCode, 0, stderr);
  return { queries, texts: stdout.match(/\w+$/gm), stderr };
}

test("a call's logs that span several pages are read from the oldest page, with a note for each gap", async () => {
  const gaps = [{ node: 'n7', reason: 'dropped', at, count: 4321 }];
  const { queries, texts, stderr } = await logsOfCall(
    page('second', { more: true, gaps: [] }),
    page('first', { more: true, gaps }),
    page('second', { more: false, gaps: [] }),
  );
  assert.deepEqual(queries.at(-1), { request_id: 'abc', from: 'oldest', cursor: 'first' });
  assert.deepEqual(texts, ['first', 'second']);
  assert.match(stderr, /n7 .*4321/);
});
