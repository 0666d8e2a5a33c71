import assert from 'node:assert/strict';
import { describe, mock, test } from 'node:test';
import { REFRESH_MS } from '../../../../../node/base/net/host-names.ts';
import { FAILURE_MS, IDLE_MS, LOOKUP_PATIENCE_MS } from '../../../../../node/worker/firewall/firewall.ts';
import type { Machine } from '../../../../../node/worker/firewall/machine.ts';
import { LOG } from '../../../../../node/worker/firewall/refusal-log.ts';
import { fail } from '../../../../../protocols/schema/outcome.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { isPending, setUp } from './fixture.ts';

const answering = (address: string) => async () => [{ address }];

describe('admission', () => {
  test('a tenant without rules needs no table, timer or lookup', async () => {
    const { firewall, machine, clock, start } = setUp({ members: ['peer.internal'] });
    const lookup = mock.method(machine, 'lookup');
    const admission = await start('free', 1);
    await firewall.review();
    await admission.release();
    assert.equal(admission.isConfined, false);
    assert.deepEqual(machine.steps, []);
    assert.deepEqual(clock.pending(), []);
    assert.equal(lookup.mock.callCount(), 0);
  });

  test('a node that cannot enforce rules admits only tenants without any', async () => {
    const { firewall, admit } = setUp({ lack: 'no nftables' });
    assert.equal(firewall.lack, 'no nftables');
    assert.deepEqual(await admit('a', 1), fail('no nftables'));
    assert.equal((await admit('free', 2)).ok, true);
  });

  test('a process waits until the table has its uid, also if it comes during another change', async () => {
    const { machine, start } = setUp();
    const resume = machine.hold('apply');
    assert.ok(await isPending(start('a', 1)));
    const second = start('b', 2);
    assert.ok(await isPending(second));
    resume();
    assert.equal((await second).isConfined, true);
    assert.deepEqual(machine.uids, [1, 2]);
  });

  for (const step of ['sync', 'apply'] as const)
    test(`a release waits for the table's ${step}, so that the uid's next user inherits nothing`, async () => {
      const { machine, start } = setUp();
      const admission = await start('a', 1);
      const resume = machine.hold(step);
      const released = admission.release();
      assert.ok(await isPending(released));
      resume();
      await released;
      assert.deepEqual(machine.uids, []);
    });

  test("a reused uid has its new tenant's chain, which a repeated release does not remove", async () => {
    const { machine, start } = setUp();
    const first = await start('a', 1);
    await first.release();
    await Promise.all([start('b', 1), start('b', 2), start('free', 3)]);
    await first.release();
    const users = machine.tables[0]?.ruleset.users;
    assert.deepEqual(machine.uids, [1, 2]);
    assert.equal(users?.get(1), users?.get(2));
  });
});

describe('a change of the rules', () => {
  test('stops only the processes whose tenant has got or lost its rules', async () => {
    const { firewall, rules, stopped, start } = setUp();
    await Promise.all([start('a', 1), start('b', 2), start('new', 3), start('free', 4)]);
    rules.set('a', []).set('new', ['public']).delete('b');
    await firewall.review();
    assert.deepEqual([...stopped], [2, 3]);
  });

  test('reaches the table, and closes the connections that it no longer permits', async () => {
    const { firewall, machine, rules, start } = setUp({ members: ['::ffff:203.0.113.3'] });
    const close = mock.fn<Machine['closeConnections']>(async () => assert.fail('ss has failed'));
    machine.closeConnections = close;
    await start('a', 1);
    await start('b', 2);
    assert.equal(close.mock.callCount(), 0, 'a start changes no rules');
    rules.set('a', ['public']);
    await firewall.review();
    assert.doesNotMatch(machine.rules, /10\.0\.0\.1/);
    const closes = (uid: number, host: string) => close.mock.calls[0]?.arguments[0](uid, { host, port: 80 });
    assert.equal(closes(1, '10.0.0.1'), true, 'the removed address');
    assert.equal(closes(1, '203.0.113.1'), false, 'a public address');
    assert.equal(closes(1, '203.0.113.2'), true, "the machine's own address");
    assert.equal(closes(1, '203.0.113.3'), true, 'a member');
    assert.equal(closes(2, '10.0.0.2'), false, "another tenant's destination");
    assert.equal(closes(3, '10.0.0.1'), false, 'a uid that is not confined');
  });
});

describe('a failure', () => {
  test('a broken table is removed only when its replacement is complete', async () => {
    const { machine, stopped, start } = setUp();
    await start('a', 1);
    for (const table of machine.tables) Object.assign(table, { isSound: false }).events.onBroken();
    await settled();
    assert.deepEqual(machine.steps, ['open 1', 'apply 1', 'open 2', 'apply 2', 'close 1']);
    assert.deepEqual(machine.uids, [1]);
    assert.equal(stopped.size, 0);
  });

  test('a table that rejects a change is replaced in the same way', async () => {
    const { machine, start } = setUp();
    await start('a', 1);
    machine.fail('apply', 1);
    await start('b', 2);
    assert.deepEqual(machine.steps, ['open 1', 'apply 1', 'open 2', 'apply 2', 'close 1']);
    assert.deepEqual(machine.uids, [1, 2]);
  });

  test('without a replacement, the old table stays while its processes are stopped', async () => {
    const { firewall, machine, stopped, error, start } = setUp();
    await Promise.all([start('a', 1), start('free', 2)]);
    machine.fail('apply');
    await firewall.review();
    await firewall.review();
    assert.deepEqual([...stopped], [1]);
    assert.equal(machine.tables.length, 1);
    assert.deepEqual(machine.uids, [1]);
    assert.equal(error.mock.callCount(), 1);
  });

  test('the node refuses confined work for a while, and forgets the refused uids', async () => {
    const { firewall, machine, clock, admit, start } = setUp();
    machine.fail('open');
    assert.deepEqual(await admit('a', 1), fail('nftables failed: no memory'));
    machine.before = () => {};
    clock.advance(FAILURE_MS - 1);
    assert.equal((await admit('a', 2)).ok, false);
    clock.advance(1);
    assert.equal(firewall.lack, null);
    await start('a', 3);
    assert.deepEqual(machine.uids, [3]);
  });

  test('a change that succeeds ends the refusals at once', async () => {
    const { firewall, machine, admit } = setUp();
    machine.fail('open');
    await admit('a', 1);
    machine.before = () => {};
    await firewall.review();
    assert.equal(firewall.lack, null);
  });
});

describe('host names', () => {
  test("a process starts with the addresses of its rules' names and of the members", async () => {
    const { machine, start } = setUp({ rulesOfA: ['db:80'], members: ['peer'] });
    machine.lookup = async (name) => [{ address: name === 'db' ? '10.0.0.5' : '203.0.113.9' }];
    await start('a', 1);
    assert.deepEqual(machine.sets, { 'a db': '10.0.0.5' });
    assert.match(machine.rules, /203\.0\.113\.9 \} goto refuse/);
  });

  test('a slow lookup delays a start only briefly, and its answer still reaches the table', async () => {
    const { machine, start, pass } = setUp({ rulesOfA: ['db:80'] });
    const answer = Promise.withResolvers<{ address: string }[]>();
    machine.lookup = () => answer.promise;
    const started = start('a', 1);
    await pass(LOOKUP_PATIENCE_MS - 1);
    assert.deepEqual(machine.uids, []);
    await pass(1);
    await started;
    answer.resolve([{ address: '10.0.0.5' }]);
    await settled();
    assert.equal(machine.sets['a db'], '10.0.0.5');
  });

  test('a name is looked up when a rule gets it, after a refusal, and when a process starts', async () => {
    const { firewall, machine, rules, start, refuse, pass } = setUp();
    await start('a', 1);
    machine.lookup = answering('10.0.0.5');
    rules.set('a', ['db:80']);
    await firewall.review();
    assert.equal(machine.sets['a db'], '10.0.0.5');
    machine.lookup = answering('10.0.0.6');
    refuse(1, 80);
    await pass(0);
    assert.equal(machine.sets['a db'], '10.0.0.5', 'the last lookup is too recent');
    await pass(2000);
    refuse(1, 80);
    await pass(0);
    assert.equal(machine.sets['a db'], '10.0.0.5 10.0.0.6');
    machine.lookup = answering('10.0.0.7');
    await pass(REFRESH_MS);
    assert.equal(machine.sets['a db'], '10.0.0.5 10.0.0.6', 'nothing polls');
    await start('a', 2);
    await settled();
    assert.equal(machine.sets['a db'], '10.0.0.5 10.0.0.6 10.0.0.7');
  });
});

test("the members' ranges reach the table without overlaps, and follow a change", async () => {
  const members = ['203.0.113.9', '203.0.113.8/30'];
  const { firewall, machine, start } = setUp({ members });
  const lookup = mock.method(machine, 'lookup');
  await start('a', 1);
  assert.match(machine.rules, /ip daddr \{ 203\.0\.113\.8\/30 \} goto refuse/);
  members.push('2001:db8::/120');
  await firewall.review();
  assert.match(machine.rules, /ip6 daddr \{ 64:ff9b::cb00:7108\/126, 2001:db8::\/120 \} goto refuse/);
  assert.equal(lookup.mock.callCount(), 0);
});

describe('the log of refusals', () => {
  test('only the refused process gets the line, with the command that allows it', async () => {
    const { logged, start, refuse } = setUp();
    await Promise.all([start('a', 1), start('b', 2), start('free', 3)]);
    for (const uid of [2, 3, 4]) refuse(uid, 80);
    assert.equal(logged.length, 1);
    assert.match(logged.join(), /^2 .*tenants set b --network '?\+10\.0\.0\.9:80/);
  });

  test('the API and metadata services get no such command, but what they would give away', async () => {
    const { logged, start, refuse } = setUp();
    await start('a', 1);
    refuse(1, 80, '169.254.169.254');
    refuse(1, 80, 'fd00:ec2::254');
    refuse(1, 8200, '127.0.0.1');
    assert.deepEqual(
      logged.map((line) => /cloud credentials|control the cluster/.exec(line)?.[0]),
      ['cloud credentials', 'cloud credentials', 'control the cluster'],
    );
    assert.doesNotMatch(logged.join(), /tenants set/);
    refuse(1, 5432, '127.0.0.1');
    assert.match(logged.at(-1) ?? '', /tenants set/);
  });

  test('a process gets each destination once in a window, and only so many', async () => {
    const { clock, logged, start, refuse } = setUp();
    await Promise.all([start('a', 1), start('a', 2)]);
    for (const port of [1, 1]) refuse(1, port);
    assert.equal(logged.length, 1);
    for (let port = 2; port < 2 * LOG.lines; port++) refuse(1, port);
    clock.advance(LOG.windowMs - 1);
    refuse(1, 80);
    assert.equal(logged.splice(0).length, LOG.lines);
    refuse(2, 1);
    assert.equal(logged.splice(0).length, 1, 'another process has its own limit');
    clock.advance(1);
    refuse(1, 1);
    assert.equal(logged.length, 1, 'the window has passed');
  });
});

describe('clean-up', () => {
  test("an idle tenant's chains are removed, and the table and the timer with the last", async () => {
    const { machine, clock, start, pass } = setUp();
    const [a, b] = await Promise.all([start('a', 1), start('b', 2)]);
    await a.release();
    await pass(IDLE_MS - 1);
    assert.match(machine.rules, /10\.0\.0\.1/);
    await pass(1);
    assert.doesNotMatch(machine.rules, /10\.0\.0\.1/);
    assert.match(machine.rules, /10\.0\.0\.2/, 'a running process is not idle');
    await b.release();
    await pass(IDLE_MS);
    assert.deepEqual(machine.tables, []);
    assert.deepEqual(machine.nameServers, []);
    assert.deepEqual(clock.pending(), []);
    await start('a', 1);
    assert.deepEqual(machine.uids, [1]);
    assert.deepEqual(clock.pending(), [REFRESH_MS]);
  });

  test('disposal leaves no table or timer', async () => {
    const { firewall, machine, clock, start } = setUp();
    await (await start('a', 1)).release();
    await firewall[Symbol.asyncDispose]();
    assert.deepEqual(machine.tables, []);
    assert.deepEqual(machine.nameServers, []);
    assert.deepEqual(clock.pending(), []);
  });
});
