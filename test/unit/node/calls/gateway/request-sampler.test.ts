/** Which requests a gateway logs, and what it stores of them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { EndedRequest } from '../../../../../node/calls/entries/control.ts';
import { RequestSampler } from '../../../../../node/calls/gateway/child/request-sampler.ts';
import { loggablePath } from '../../../../../node/calls/http/http-headers.ts';
import { sumOf } from '../../../../../protocols/schema/statistics.ts';

const HEAD = { method: 'GET', url: '/cart?key=1' };

const served = (status: number, changes: Partial<EndedRequest> = {}): EndedRequest => ({
  task: { id: 'f' },
  refusal: undefined,
  requestId: 'r',
  status,
  durationMs: 1.26,
  failed: status >= 500,
  monotonicMs: 0,
  ...changes,
});

function setUp() {
  const sampler = new RequestSampler({ nowMs: () => 7 });
  /** Returns how many of the requests are logged, and checks that all others are counted. */
  const send = (count: number, status: number, changes: Partial<EndedRequest> = {}): number => {
    for (let sent = 0; sent < count; sent++) sampler.add(HEAD, served(status, changes));
    const [{ requests, omitted } = assert.fail(), ...others] = sampler.take(changes.monotonicMs ?? 0);
    assert.deepEqual(others, []);
    assert.equal(requests.length + sumOf(omitted, (each) => each.count), count);
    return requests.length;
  };
  return { sampler, send };
}

test('a request is reported once, under its version or else under the function that refused it', () => {
  const { sampler } = setUp();
  const refusal = { tenant: 't', reference: 'shop', cause: 'no token' };
  sampler.add(HEAD, served(200));
  sampler.add({ ...HEAD, method: 'X'.repeat(99) }, served(401, { task: undefined, refusal }));
  sampler.add(HEAD, served(404, { task: undefined }));
  const request = { atMs: 7, requestId: 'r', method: 'GET', path: '/cart', durationMs: 1.2, failed: false };
  assert.deepEqual(sampler.take(0), [
    { tenant: 'default', reference: 'f', requests: [{ ...request, status: 200 }], omitted: [] },
    {
      tenant: 't',
      reference: 'shop',
      requests: [{ ...request, method: 'X'.repeat(32), status: 401 }],
      omitted: [],
    },
  ]);
  assert.deepEqual(sampler.take(0), []);
});

test('after a burst, requests are logged at a steady rate, and a pause allows only one more burst', () => {
  const { send } = setUp();
  assert.equal(send(1000, 200), 100);
  assert.equal(send(1000, 200), 0);
  assert.equal(send(1000, 200, { monotonicMs: 1000 }), 10);
  assert.equal(send(1000, 200, { monotonicMs: 3_600_000 }), 100);
});

test('a flood of one kind hides no other kind, and failed or slow requests have a higher rate', () => {
  const { sampler, send } = setUp();
  send(1000, 200);
  assert.equal(send(1000, 404), 100);
  assert.equal(send(1000, 200, { durationMs: 100 }), 100);
  assert.equal(send(1000, 200, { durationMs: 1000 }), 500);
  assert.equal(send(1000, 200, { durationMs: 10_000 }), 500);
  assert.equal(send(1000, 502), 500);
  sampler.add(HEAD, served(422, { failed: true }));
  assert.deepEqual(sampler.take(0)[0]?.omitted, [{ statusClass: 5, belowMs: 100, count: 1 }]);
});

test("a tenant's many functions and sub-tenants share a rate, which leaves another tenant's alone", () => {
  const { send } = setUp();
  const flood = (tenant: string, id: string, monotonicMs = 0) =>
    send(600, 500, { task: { id, tenant }, monotonicMs });
  for (let at = 0; at < 10; at++) assert.equal(flood('a', `f${at}`), 500);
  assert.equal(flood('a.web', 'g'), 0);
  assert.equal(flood('b', 'h'), 500);
  assert.equal(flood('a.web', 'g', 100), 50);
});

test('a logged path is bounded and printable, and has no query or credentials', () => {
  assert.equal(loggablePath('/a%20b#key=1'), '/a%20b');
  assert.equal(loggablePath('/a;jsessionid=1/fsa_secret/b?c'), '/a;…/…/b');
  assert.equal(loggablePath('/\u009b2J'), '/�2J');
  assert.equal(loggablePath('/'.repeat(256)), '/'.repeat(256));
  assert.equal(loggablePath('/'.repeat(9000)), `${'/'.repeat(255)}…`);
});

test("refusals for two tenants' functions of the same name stay apart", () => {
  const { sampler } = setUp();
  for (const tenant of ['a', 'b'])
    sampler.add(
      { ...HEAD, url: `/${tenant}` },
      served(401, { task: undefined, refusal: { tenant, reference: 'shop' } }),
    );
  assert.deepEqual(
    sampler.take(0).map(({ tenant, requests }) => `${tenant} ${requests.map(({ path }) => path)}`),
    ['a /a', 'b /b'],
  );
});
