import assert from 'node:assert/strict';
import { createServer } from 'node:net';
import { describe, test } from 'node:test';
import { invite, SILENCE_MS } from '../../../../../node/api/service/invitation.ts';
import { pause } from '../../../../../node/base/lib/pause.ts';
import type { JoinFailure } from '../../../../../node/cluster/mesh/types.ts';
import { memberOf, peerId } from '../../../../support/builders/entities.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { listenOnFreePort } from '../../../../support/local-server.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { Fleet } from '../../cluster/mesh/fleet.ts';

const HOST = '192.0.2.7:22';
const MEMBER = peerId('member');

/** Returns the response of `worker/add` and its latency when the dial fails with `error`. */
async function reportedFailure(error: JoinFailure, durationMs = 0) {
  const clock = new FakeClock();
  const logged: object[] = [];
  let beganMs = 0;
  const answer = invite(HOST, {
    master: () => null,
    clusterId: () => 'c',
    knownPeers: () => [],
    stateStore: { member: (id) => (id === MEMBER ? memberOf(MEMBER) : undefined) },
    clock,
    logger: { ...silentLogger, info: (fields) => logged.push(fields) },
    mesh: {
      join: async () => {
        beganMs = clock.monotonicMs();
        await pause(clock, durationMs);
        return { ok: false, error };
      },
    },
  });
  let endedMs: number | null = null;
  const ended = answer.then(() => {
    endedMs = clock.monotonicMs();
  });
  await clock.until(() => endedMs !== null);
  await ended;
  return { answer: await answer, tookMs: (endedMs ?? 0) - beganMs, logged };
}

describe('worker/add', () => {
  test('worker/add gives the same error and delay for a closed port, another service or a timeout', async () => {
    const tries: readonly (readonly [JoinFailure, number])[] = [
      [{ code: 'UNREACHABLE', message: `${HOST} can't be reached (ECONNREFUSED)` }, 1],
      [{ code: 'UNREACHABLE', message: `${HOST} can't be reached (getaddrinfo ENOTFOUND)` }, 40],
      [{ code: 'PROTOCOL', message: `what answers at ${HOST} is no fsched node` }, 5],
      [{ code: 'TIMEOUT', message: `${HOST} did not respond in time` }, 3000],
    ];
    const heard = await Promise.all(tries.map(([error, durationMs]) => reportedFailure(error, durationMs)));
    assert.equal(new Set(heard.map(({ answer }) => JSON.stringify(answer))).size, 1);
    const times = heard.map(({ tookMs }) => tookMs);
    for (const tookMs of times) assert.ok(Math.abs(tookMs - SILENCE_MS) <= 20, times.join());
    // The node's log has the real cause.
    for (const [index, { logged }] of heard.entries())
      assert.deepEqual(logged, [
        { target: HOST, code: tries[index]?.[0].code, reason: tries[index]?.[0].message },
      ]);
  });

  test('worker/add immediately returns a refusal from an fsched node', async () => {
    const message = 'has another join token';
    const { answer, tookMs } = await reportedFailure({ code: 'WRONG_TOKEN', message });
    assert.equal(tookMs < 500, true);
    assert.match(answer.ok ? '' : answer.error.message, /another join token/);
  });

  test('worker/add immediately rejects a blocked address with BAD_REQUEST', async () => {
    const { answer, tookMs } = await reportedFailure({
      code: 'FORBIDDEN',
      message: 'no member should be there',
    });
    assert.equal(answer.ok ? '' : answer.error.code, 'BAD_REQUEST');
    assert.equal(tookMs < 500, true);
  });

  test('worker/add times out early on a port that accepts connections but never responds', async () => {
    const silent = createServer(() => {});
    const port = await listenOnFreePort(silent);
    try {
      await using fleet = await Fleet.of(1);
      const beganMs = performance.now();
      const invitation = { type: 'invite', clusterId: 'test', members: [] } as const;
      const joined = await fleet.at(0).mesh.join(`127.0.0.1:${port}`, invitation);
      assert.equal(joined.ok, false);
      // libp2p's own timeout for the handshake is three times as long.
      assert.ok(performance.now() - beganMs < 8000);
    } finally {
      silent.close();
    }
  });
});
