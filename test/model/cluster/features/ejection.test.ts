/** A server that fails on one node moves to another. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SimulatedCluster } from '../cluster.ts';

const SERVER = `let isBroken = false;
  exports.handler = ({ target }) => {
    isBroken ||= target === '/break';
    return { status: target === '/scan' ? 404 : isBroken ? 500 : 200, body: '' };
  };`;

// Frequent requests are served by a gateway alone, and rare ones through the daemon's queue.
for (const pauseMs of [10, 2000])
  test(`a scanner's 404s every ${pauseMs} ms do not keep a server on the node where it fails`, async () => {
    using cluster = await SimulatedCluster.of(3);
    const { api, time } = cluster.first;
    await api.deploy('site', SERVER, { url: 'public', serve: 'node main.js' });
    const [{ url }] = (await api.ok('GET', '/functions')).functions;
    const visit = async (path: string) => (await api.request('GET', new URL(path, url).href)).status;
    await visit('/break');
    const endMs = time.monotonicMs() + 10_000 + 10 * pauseMs;
    while ((await visit('/')) !== 200) {
      assert.ok(time.monotonicMs() < endMs, 'the server has not moved');
      assert.equal(await visit('/scan'), 404);
      await time.pass(pauseMs);
    }
  });
