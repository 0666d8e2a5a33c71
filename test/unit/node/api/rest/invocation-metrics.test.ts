import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NODE_LOST } from '../../../../../protocols/schema/invocation.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { aTask } from './fixtures.ts';
import { type Rest, startRest } from './harness.ts';

const scrape = async (rest: Rest): Promise<string> => (await rest.call('GET', '/metrics')).text;

test('direct calls are counted by their cache allocation, and scraping does not change the counts', async () => {
  await using rest = await startRest();
  const task = { ...aTask('t'), name: 'f' };
  for (const ways of [4, 6, 6]) {
    const cache = { class: 'guaranteed', ways, mask: 2 ** ways - 1, enforcement: 'emulated' } as const;
    for (const listener of rest.stub.invoker.listeners)
      listener({ task, answer: succeed({ ...NODE_LOST, cache }), latencyMs: 1 });
  }
  const series = (ways: number) =>
    `fsched_invocation_cache_total{tenant="default",function="f",class="guaranteed",ways="${ways}",enforcement="emulated"}`;
  for (const text of [await scrape(rest), await scrape(rest)])
    assert.deepEqual(text.match(/^fsched_invocation_cache_total.*/gm), [`${series(6)} 2`, `${series(4)} 1`]);
});
