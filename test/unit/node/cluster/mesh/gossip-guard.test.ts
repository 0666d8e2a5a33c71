import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GossipGuard } from '../../../../../node/cluster/mesh/gossip-guard.ts';
import { MAX_MESSAGE_BYTES } from '../../../../../protocols/gossip/index.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

function setUp(authors = 3) {
  const clock = new FakeClock();
  const mutes: [string, boolean][] = [];
  const lines: object[] = [];
  const guard = new GossipGuard({
    clock,
    logger: { ...silentLogger, warn: (fields) => lines.push(fields) },
    authors: () => authors,
    onMute: (...mute) => mutes.push(mute),
  });
  return { clock, guard, mutes, lines };
}
const times = (count: number, ask: () => boolean): number =>
  Array.from({ length: count }, ask).filter(Boolean).length;

test('a node that gossips 10,000 messages per second is throttled without affecting other nodes', () => {
  const { clock, guard } = setUp();
  let heard = 0;
  for (let second = 0; second < 10; second += 1) {
    heard += times(10_000, () => guard.mayAccept('liar', 500));
    assert.ok(guard.mayAccept('honest', 500));
    clock.advance(1000);
  }
  assert.ok(heard > 100 && heard < 1000, `${heard} of 100,000`);
});

test('the gossip guard accepts a message of the maximum size only every few seconds', () => {
  const { clock, guard } = setUp();
  assert.equal(
    times(10, () => guard.mayAccept('a', MAX_MESSAGE_BYTES)),
    1,
  );
  clock.advance(1000);
  assert.equal(guard.mayAccept('a', MAX_MESSAGE_BYTES), false);
  clock.advance(10_000);
  assert.equal(guard.mayAccept('a', MAX_MESSAGE_BYTES), true);
});

test('the gossip guard accepts every message from a sender that stays within the send limit', () => {
  const { clock, guard } = setUp();
  for (const bytes of [300, 3_000, 120_000]) {
    const said = { count: 0, heard: 0 };
    for (let round = 0; round < 2000; round += 1) {
      if (guard.mayPublish(bytes)) {
        said.count += 1;
        if (guard.mayAccept(`self ${bytes}`, bytes)) said.heard += 1;
      }
      clock.advance(50);
    }
    assert.equal(said.heard, said.count, `${bytes} bytes`);
    assert.ok(said.count >= 60, `${said.count} times ${bytes} bytes in 100 s`);
  }
});

test('the gossip guard never mutes a neighbour that relays messages from all nodes at their maximum rate', () => {
  const { clock, guard, mutes } = setUp(4);
  for (let second = 0; second < 120; second += 1) {
    for (let message = 0; message < 4 * 32; message += 1) {
      guard.chargeRelay('relay', 500);
      guard.received('relay', 700);
    }
    clock.advance(1000);
  }
  assert.deepEqual(mutes, []);
});

test('the gossip guard ignores a flooding neighbour for a minute and logs the flood once', () => {
  const { clock, guard, mutes, lines } = setUp();
  let brought = 0;
  while (!guard.isMuted('flood')) {
    guard.chargeRelay('flood', 200);
    brought += 1;
  }
  assert.ok(brought < 5_000, `${brought} messages`);
  for (let message = 0; message < 10_000; message += 1) guard.chargeRelay('flood', 200);
  assert.deepEqual([mutes, lines.length], [[['flood', true]], 1]);
  clock.advance(60_000);
  assert.deepEqual(mutes.at(-1), ['flood', false]);
  assert.equal(guard.isMuted('flood'), false);
});

test('the gossip guard ignores a neighbour that floods the node with raw bytes', () => {
  const { guard } = setUp();
  for (let chunk = 0; chunk < 100 && !guard.isMuted('flood'); chunk += 1) guard.received('flood', 1024 ** 2);
  assert.ok(guard.isMuted('flood'));
});

test('log lines about the gossip of one node are rate-limited', () => {
  const { guard } = setUp();
  assert.equal(
    times(1000, () => guard.mayLog('liar')),
    3,
  );
});
