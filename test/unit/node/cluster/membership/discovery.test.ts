import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { checkJoin } from '../../../../../node/base/net/join-targets.ts';
import { systemRandom } from '../../../../../node/base/os/adapters.ts';
import {
  type Candidate,
  Discovery,
  type Resolver,
} from '../../../../../node/cluster/membership/discovery.ts';
import { JoinLoop } from '../../../../../node/cluster/membership/join-loop.ts';
import { PeerRediscovery } from '../../../../../node/cluster/membership/peer-rediscovery.ts';
import type { JoinFailure } from '../../../../../node/cluster/mesh/types.ts';
import { fail } from '../../../../../protocols/schema/outcome.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

const resolver: Resolver = {
  addresses: async (name) => {
    if (name !== 'fsched.example') throw new Error(`ENOTFOUND ${name}`);
    return ['192.0.2.1', '2001:db8::2'];
  },
  services: async () => [
    { host: 'late.example', port: 8302, priority: 20 },
    { host: 'first.example', port: 8301, priority: 10 },
  ],
};

async function found(targets: readonly string[], neighbours: readonly string[] = []) {
  const discovery = new Discovery(
    { targets },
    { neighbours: () => neighbours, logger: silentLogger, resolver },
  );
  return (await discovery.find()).map(({ target }) => target);
}

describe('discovery', () => {
  test('a DNS name expands to all its addresses, and an SRV name to its hosts in priority order', async () => {
    assert.deepEqual(await found(['dns:fsched.example']), ['192.0.2.1:8300', '[2001:db8::2]:8300']);
    assert.deepEqual(await found(['dns:fsched.example:9']), ['192.0.2.1:9', '[2001:db8::2]:9']);
    assert.deepEqual(await found(['dns:_fsched._tcp.example.org']), [
      'first.example:8301',
      'late.example:8302',
    ]);
  });

  test('a name that does not resolve does not affect the other targets', async () => {
    assert.deepEqual(await found(['dns:gone.example', 'a:1', 'mdns'], ['/ip4/10.0.0.1/tcp/2']), [
      'a:1',
      '/ip4/10.0.0.1/tcp/2',
    ]);
  });

  test('an invalid DNS target is rejected with an error that shows the correct syntax', async () => {
    for (const text of ['dns:a b', 'dns:a:0', 'dns:a:70000', 'dns:_fsched._tcp.a:8300', 'dns:'])
      assert.match(await checkJoin(text).then((read) => (read.ok ? '' : read.error)), /^write /, text);
    // A host may itself be named "dns" or "mdns".
    for (const text of ['dns:8300', 'dns', 'mdns:8300', 'mdns', 'dns:a'])
      assert.equal((await checkJoin(text)).ok, true, text);
  });
});

/** Returns the result of joining through candidates that fail with these codes. */
async function joining(answers: readonly [Partial<Candidate>, JoinFailure['code']][]) {
  const clock = new FakeClock();
  const asked: string[] = [];
  const authenticator = new JoinLoop({
    mesh: {
      join: async (target) => {
        asked.push(target);
        return fail({ code: answers[Number(target)]?.[1] ?? 'UNREACHABLE', message: 'no' });
      },
    },
    self: () => ({ id: 'self', name: 'self', addresses: [], apiToken: null }),
    candidates: async () =>
      answers.map(([more], index) => ({
        target: String(index),
        isDiscovered: true,
        mayBeForeign: false,
        ...more,
      })),
    isNeeded: () => true,
    onAdmitted: async () => {},
    clock,
    random: systemRandom,
    logger: silentLogger,
  });
  const outcome = await authenticator.once();
  authenticator.stop();
  return { asked, goesOn: outcome.ok };
}

describe('joining through discovered candidates', () => {
  test('a joining node tries every candidate, even after reaching itself or another cluster on the LAN', async () => {
    const stranger = { mayBeForeign: true };
    const { asked, goesOn } = await joining([
      [{}, 'SELF'],
      [stranger, 'WRONG_TOKEN'],
      [{}, 'UNREACHABLE'],
    ]);
    assert.deepEqual([asked, goesOn], [['0', '1', '2'], true]);
  });

  test('startup fails if the cluster itself rejects the token', async () => {
    assert.equal((await joining([[{}, 'WRONG_TOKEN']])).goesOn, false);
    assert.equal((await joining([[{ mayBeForeign: true }, 'EXPIRED']])).goesOn, false);
  });
});

test('a member without a master searches for disconnected members until it finds a master', async () => {
  const clock = new FakeClock();
  const reached: string[] = [];
  let leader: string | null = 'a';
  const rediscovery = new PeerRediscovery({
    mesh: {
      peers: () => [
        { id: 'a', connected: true },
        { id: 'b', connected: false },
      ],
      reach: async (target) => {
        reached.push(target);
        if (target === '2') leader = 'b';
        return true;
      },
    },
    consensus: { status: () => ({ leader }) },
    discovery: {
      find: async () =>
        ['1', '2', '3'].map((target) => ({ target, isDiscovered: true, mayBeForeign: false })),
    },
    clock,
    logger: silentLogger,
  });
  rediscovery.start();
  const pass = async () => {
    clock.advance(5_000);
    await settled();
  };
  await pass();
  assert.deepEqual(reached, [], 'who has a master is found by it');
  leader = null;
  await pass();
  assert.deepEqual(reached, ['1', '2']);
  rediscovery.stop();
  leader = null;
  await pass();
  assert.equal(reached.length, 2);
});
