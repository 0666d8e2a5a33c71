import assert from 'node:assert/strict';
import { test } from 'node:test';
import { emptyStatus } from '../../../../../node/cluster/consensus/status-view.ts';
import { QUERY_PERIOD_MS, RemovalCheck } from '../../../../../node/cluster/membership/removal-check.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { joinTokenOf, memberOf, peerId } from '../../../../support/builders/entities.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { stateWithTask } from '../state/fixtures.ts';

const GONE = peerId('gone');
const VOTER = peerId('voter');
const MASTER = peerId('master');
const QUERY = { clusterId: 'ours', node: GONE };

/** `GONE` was removed without its knowledge, at a time when `MASTER` was still a learner. */
function setUp() {
  const clock = new FakeClock();
  const checks = new Map<string, RemovalCheck>();
  const nodeOf = (id: string, leader: string | null) => {
    const { stateStore, apply } = stateWithTask();
    for (const each of [GONE, VOTER, MASTER]) apply({ type: 'member-put', member: memberOf(each) });
    if (id !== GONE) apply({ type: 'member-remove', id: GONE, atMs: 1 });
    const configuration = { voters: [GONE, peerId('dead'), VOTER], learners: [MASTER] };
    const node = {
      leader,
      ready: true,
      hasQuorum: true,
      clusterId: 'ours',
      isRemoved: false,
      asked: [] as string[],
      stateStore,
      acceptRemoval() {
        node.isRemoved = true;
      },
      readmit() {
        const token = joinTokenOf('new');
        apply({ type: 'join-token-put', token, replaces: null });
        assert.ok(
          apply({
            type: 'member-admit',
            member: memberOf(GONE),
            tokenId: token.id,
            atMs: 2,
            featureLevel: stateStore.featureLevel,
          }).ok,
        );
      },
    };
    const check = new RemovalCheck({
      mesh: {
        id,
        async queryRemoval(to, query) {
          node.asked.push(to);
          return checks.get(to)?.respond(id, query) ?? false;
        },
      },
      consensus: {
        status: () => ({ ...emptyStatus(id), configuration, leader: node.leader, ready: node.ready }),
        confirmLeadership: async () => (node.hasQuorum ? succeed(undefined) : fail({ code: 'UNKNOWN' })),
      },
      membership: node,
      stateStore,
      clock,
    });
    checks.set(id, check);
    check.start();
    return Object.assign(node, { check });
  };
  const ask = (): Promise<void> => {
    clock.advance(2 * QUERY_PERIOD_MS);
    return settled();
  };
  return { gone: nodeOf(GONE, null), voter: nodeOf(VOTER, MASTER), master: nodeOf(MASTER, MASTER), ask };
}

test('a node without a master asks only its voters, in turn, until one has the master confirm the removal', async () => {
  const { gone, voter, master, ask } = setUp();
  await ask();
  assert.equal(gone.isRemoved, true);
  await ask();
  assert.deepEqual([gone.asked, voter.asked, master.asked], [[peerId('dead'), VOTER], [MASTER], []]);
});

const DOUBTS: Record<string, (world: ReturnType<typeof setUp>) => unknown> = {
  'the voter has missed its readmission': ({ master }) => master.readmit(),
  'the voter knows no master': ({ voter }) => Object.assign(voter, { leader: null }),
  'the master is deposed': ({ master }) => Object.assign(master, { hasQuorum: false }),
  'the master has not applied its log': ({ master }) => Object.assign(master, { ready: false }),
  'two members take each other for the master': ({ master }) => Object.assign(master, { leader: VOTER }),
  'it was removed from another cluster': ({ gone }) => Object.assign(gone, { clusterId: 'other' }),
  'it is joining again': ({ gone }) => gone.stateStore.reset(),
};
for (const [doubt, arrange] of Object.entries(DOUBTS))
  test(`a node stays a member if ${doubt}`, async () => {
    const world = setUp();
    arrange(world);
    await world.ask();
    assert.equal(world.gone.isRemoved, false);
  });

test('a readmission during the query overrules the verdict, at either end', async () => {
  const { gone, master, ask } = setUp();
  const asking = ask();
  gone.leader = MASTER;
  await asking;
  assert.equal(gone.isRemoved, false);
  const verdict = master.check.respond(GONE, QUERY);
  master.readmit();
  assert.equal(await verdict, false);
});

test('a stranger learns nothing, and causes no request to the master', async () => {
  const { voter, master } = setUp();
  const stranger = peerId('stranger');
  assert.equal(await master.check.respond(stranger, QUERY), false);
  assert.equal(await voter.check.respond(stranger, { ...QUERY, node: stranger }), false);
  assert.deepEqual(voter.asked, []);
});
