import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { endpointOf } from '../../../../../node/base/net/endpoints.ts';
import { judgeBy, type Permit, type Purpose } from '../../../../../node/base/net/permit.ts';
import { lookupFor } from '../../../../../node/base/net/permitted-lookup.ts';
import { aPermit } from '../../../../support/builders/permits.ts';

const PUBLIC = '192.0.2.1';
const PRIVATE = '10.0.4.5';
const OWN = '203.0.113.1';
const MEMBER = '203.0.113.2';
const METADATA = '169.254.169.254';
const MACHINES = {
  own: [OWN],
  members: [OWN, MEMBER],
  apis: [{ ranges: ['127.0.0.1', MEMBER], port: 8200 }],
};
const FETCHES: readonly Purpose[] = ['keys', 'pull', 'build'];

const of = (...rules: string[]): Partial<Permit> => ({ rules: [{ tenant: 'acme', rules }] });
const judge = (fields: Partial<Permit>) => judgeBy(aPermit({ machines: MACHINES, ...fields }));
const permits = (fields: Partial<Permit>, address: string, { host = address, port = 80 } = {}) =>
  judge(fields).permits({ host, port }, address);
const reached = (fields: Partial<Permit>): string[] =>
  [PUBLIC, PRIVATE, OWN, MEMBER, '127.0.0.1', METADATA].filter((address) => permits(fields, address));
const refusal = (fields: Partial<Permit>, address: string, { host = address, port = 80 } = {}) =>
  judge(fields).refusalOf({ host, port }, [address]).message;

describe('a tenant without rules', () => {
  test("reaches public addresses and those of the node's options", () => {
    for (const purpose of ['events', 'keys', 'pull'] as const) {
      assert.deepEqual(reached({ purpose }), [PUBLIC, OWN, MEMBER]);
      assert.deepEqual(reached({ purpose, allowed: ['10.0.4.0/24'] }), [PUBLIC, PRIVATE, OWN, MEMBER]);
    }
    assert.deepEqual(reached({ purpose: 'build' }), [PUBLIC]);
  });

  test('is told the option, except for a metadata service', () => {
    assert.match(refusal({}, PRIVATE), /^10.0.4.5 is on a private network: .* --allow-dial/);
    for (const message of [refusal({}, METADATA), refusal({}, 'fd00:ec2::254', { host: 'a.test' })]) {
      assert.match(message, /cloud credentials/);
      assert.doesNotMatch(message, /--allow/);
    }
  });
});

describe('the events of a tenant with rules', () => {
  test("follow the rules, whatever the node's options admit", () => {
    const allowed = ['10.0.0.0/8', '127.0.0.1', MEMBER];
    assert.deepEqual(reached({ ...of(), allowed }), []);
    assert.deepEqual(reached({ ...of('public'), allowed }), [PUBLIC]);
    assert.deepEqual(reached(of('10.0.4.0/24', MEMBER, '127.0.0.1:80')), [PRIVATE, MEMBER, '127.0.0.1']);
    assert.deepEqual(reached(of('public:443', '10.0.4.5:81')), []);
  });

  test("need the parent's rules too, and the refusal names each tenant that lacks the rule", () => {
    const rules = [
      { tenant: 'acme', rules: ['public'] },
      { tenant: 'acme.web', rules: ['public:443', PRIVATE] },
    ];
    assert.deepEqual(reached({ rules }), []);
    assert.match(refusal({ rules }, PRIVATE), /with: fsched tenants set acme --network \+10.0.4.5:80$/);
    assert.match(
      refusal({ rules }, 'fd00::5'),
      /set acme --network '\+\[fd00::5\]:80' && fsched tenants set acme.web --network '/,
    );
  });

  test('match a name in any spelling, on its port', () => {
    const rules = of('mq.test:80', '*.cloud.test:80');
    for (const host of ['mq.test', 'MQ.test.', 'a.b.cloud.test'])
      assert.equal(permits(rules, PRIVATE, { host }), true, host);
    for (const host of ['a.mq.test', 'cloud.test', 'xcloud.test', PRIVATE])
      assert.equal(permits(rules, PRIVATE, { host }), false, host);
    assert.equal(permits(rules, PRIVATE, { host: 'mq.test', port: 81 }), false);
    assert.match(refusal(rules, PRIVATE, { host: 'other.test' }), /--network \+other.test:80$/);
  });

  test('reach no metadata service by name, and no machine of the cluster by a wildcard', () => {
    const rules = of('mq.test:80', '*.cloud.test:80');
    assert.equal(permits(rules, METADATA, { host: 'mq.test' }), false);
    assert.doesNotMatch(refusal(rules, METADATA, { host: 'mq.test' }), /tenants set/);
    assert.match(refusal(rules, 'fe80::1', { host: 'mq.test' }), /\+\[fe80::1\]:80/);
    for (const address of [OWN, MEMBER, '127.0.0.1', `64:ff9b::${MEMBER}`]) {
      assert.equal(permits(rules, address, { host: 'a.cloud.test' }), false, address);
      assert.equal(permits(rules, address, { host: 'mq.test' }), true, address);
    }
  });

  test("reach the API, which trusts the daemon's user, only if --allow-dial names it too", () => {
    const rules = of('127.0.0.0/8', '0.0.0.0/8', '::1', MEMBER, 'mq.test:8200');
    const api = { host: 'mq.test', port: 8200 };
    for (const address of ['127.0.0.1', '127.0.0.2', '::ffff:127.0.0.1', '0.0.0.0', '::1', OWN, MEMBER]) {
      assert.equal(permits(rules, address, api), false, address);
      assert.match(refusal(rules, address, api), /is the cluster's API: keep it closed/);
    }
    assert.equal(permits(rules, PRIVATE, api), true);
    assert.equal(permits({ ...rules, allowed: [MEMBER] }, MEMBER, api), true);
  });

  test('cause no lookup if the rules allow nothing', () => {
    const endpoint = endpointOf(new URL('amqps://secret.test'));
    assert.throws(() => lookupFor(endpoint, judge(of())), /set acme --network \+secret.test:5671$/);
    for (const fields of [of('10.0.0.1'), { ...of(), isExempt: true }, { ...of(), purpose: 'keys' as const }])
      assert.equal(judge(fields).mayResolve, true);
  });
});

describe('the issuers, pulls and builds of a tenant with rules', () => {
  test("reach public hosts and what the options name, but not the cluster's machines", () => {
    for (const purpose of FETCHES) {
      assert.deepEqual(reached({ ...of(), purpose }), [PUBLIC]);
      assert.deepEqual(reached({ ...of(), purpose, allowed: [PRIVATE, MEMBER] }), [PUBLIC, PRIVATE, MEMBER]);
      assert.deepEqual(reached({ ...of(), purpose, registries: [OWN] }), [PUBLIC, OWN]);
    }
  });

  test("also reach what the rules name, except that a build never reaches its node's machine", () => {
    const rules = of(PRIVATE, OWN, MEMBER, '127.0.0.1');
    assert.deepEqual(reached({ ...rules, purpose: 'pull' }), [PUBLIC, PRIVATE, OWN, MEMBER, '127.0.0.1']);
    assert.deepEqual(reached({ ...rules, purpose: 'build' }), [PUBLIC, PRIVATE, MEMBER]);
    assert.match(
      refusal({ ...of(), purpose: 'pull' }, OWN),
      /--allow-registry .* alone, run: .*\+203.0.113.1:80$/,
    );
    assert.match(refusal({ ...of(), purpose: 'build' }, OWN), /--allow-registry 203.0.113.1:80$/);
  });

  test('fetch keys over plain HTTP only from a private address that a rule or an option names', () => {
    const trusts = (fields: Partial<Permit>, host: string) =>
      judge({ ...fields, purpose: 'keys' }).trusts({ host, port: 80 }, host);
    assert.equal(trusts(of(PRIVATE), PRIVATE), true);
    assert.equal(trusts({ allowed: [PUBLIC] }, PUBLIC), true);
    assert.equal(trusts(of('public'), PUBLIC), false);
    assert.equal(trusts(of('public'), PRIVATE), false);
  });
});

test('an exception admits what the options do, and what the rules do', () => {
  const exempt = { ...of('127.0.0.1:80'), isExempt: true };
  for (const purpose of ['events', 'keys', 'pull'] as const)
    assert.deepEqual(reached({ ...exempt, purpose }), [PUBLIC, OWN, MEMBER, '127.0.0.1']);
});

test('port 0 is judged as the default port, which clients dial instead', () => {
  assert.equal(endpointOf(new URL('http://127.0.0.1:0')).port, 80);
  assert.equal(endpointOf(new URL('https://127.0.0.1:0')).port, 443);
});

test('with none, the refusal of an address still recognizes a metadata service', () => {
  assert.throws(() => lookupFor({ host: METADATA, port: 80 }, judge(of())), /cloud credentials/);
});
