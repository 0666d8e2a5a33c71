import assert from 'node:assert/strict';
import { test } from 'node:test';
import { probeDebugMode } from '../../../../../node/calls/entries/urls/debug-probe.ts';
import { REPEAT_AFTER_MS } from '../../../../../node/calls/entries/urls/probe.ts';
import { STREAMED_VALUE } from '../../../../../protocols/schema/invocation.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { TASK } from '../../cluster/state/fixtures.ts';

/** Null stands for a request that the cluster cannot deliver, and status 0 for one without a response. */
type Page = readonly [status: number, body?: string] | null;

const OWN = 'shop.example.org';
const INVALID = 'fsched_debug_check.invalid';
const DEBUG_404 = `<title>Page not found at /a</title>
  <meta name="color-scheme" content="light" />
  <meta name="robots" content="NONE,NOARCHIVE">`;
const DEBUG_ERROR = '<th scope="row">Django Version:</th><td>6.1</td><th scope="row">Python Executable:</th>';

/** @param pages one for each request; the last one answers all later requests */
async function probe(...pages: Page[]) {
  const clock = new FakeClock(0);
  const hosts: (string | undefined)[] = [];
  const task = { ...TASK, staged: true, settings: { url: 'public' } } as const;
  const pending = probeDebugMode(task, new AbortController().signal, {
    clock,
    random: { id: () => 'request' },
    urlOf: () => `https://${OWN}`,
    invocations: {
      async invokeUncounted({ staged }, { stream = assert.fail() }) {
        assert.equal(staged, undefined);
        assert.equal(stream.request?.method, 'GET');
        const page = pages[Math.min(hosts.length, pages.length - 1)];
        hosts.push(new Map(stream.request?.headers).get('Host'));
        if (!page) return fail({ code: 'UNAVAILABLE', message: 'no node' });
        stream.attach({ onDrain() {}, onCancel() {} });
        if (page[0] === 0) return new Promise(() => {});
        stream.begin({ status: page[0], headers: [] });
        stream.write(Buffer.from(page[1] ?? ''));
        stream.end();
        return succeed({ type: 'value', value: STREAMED_VALUE, durationMs: 1 });
      },
      activity: { logs: () => assert.fail() },
      outcomes: { recordCheck: () => assert.fail("the probe must not affect the function's health") },
    },
  });
  for (;;) {
    const found = await Promise.race([pending, settled().then(() => null)]);
    if (found) return { result: found.type === 'answered' ? found.mode : found.type, hosts };
    clock.advance(1000);
  }
}

test("one request suffices if it gets one of Django's own pages, or Werkzeug's script", async () => {
  const cases: [Page, string | null][] = [
    [[404, DEBUG_404], 'django'],
    [[400, DEBUG_ERROR], 'django'],
    [[500, DEBUG_ERROR], 'django'],
    [[200, 'if (!EVALEX_TRUSTED) {'], 'werkzeug'],
    [[404, '<p>The requested resource was not found on this server.</p>'], null],
    [[400, '<h1>Bad Request (400)</h1>'], null],
  ];
  for (const [page, result] of cases) assert.deepEqual(await probe(page), { result, hosts: [OWN] });
});

test('any other response is followed by a request with an invalid host name', async () => {
  for (const status of [200, 301, 401, 404, 500]) {
    assert.deepEqual(await probe([status], [400, DEBUG_ERROR]), { result: 'django', hosts: [OWN, INVALID] });
    assert.deepEqual(await probe([status]), { result: null, hosts: [OWN, INVALID] });
  }
});

test('a page that only quotes a debug page is none', async () => {
  assert.equal((await probe([200, DEBUG_ERROR])).result, null);
});

test('a server that is not ready is asked again, and a maintenance page passes', async () => {
  assert.deepEqual(await probe([502], [503], [404, DEBUG_404]), { result: 'django', hosts: [OWN, OWN, OWN] });
  const { result, hosts } = await probe([503]);
  assert.equal(result, null);
  assert.equal(hosts.length, REPEAT_AFTER_MS.length + 2);
});

test('an application that a request has not reached does not pass', async () => {
  assert.deepEqual(await probe(null), { result: 'unreachable', hosts: [OWN] });
  assert.equal((await probe([200], null)).result, 'unreachable');
  assert.equal((await probe([502])).result, 'unreachable');
  assert.equal((await probe([0])).result, 'unreachable');
  assert.equal((await probe([404], [0])).result, null);
});
