import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  ServedCertificates,
  SHORT_WAIT_MS,
  TICKET_KEY_MS,
  WAIT_MS,
} from '../../../../../node/api/service/served-certificates.ts';
import { emptyStatus } from '../../../../../node/cluster/consensus/status-view.ts';
import { ASK_MS } from '../../../../../node/master/certificates/certificate-service.ts';
import { MAX_WANTED_NAMES } from '../../../../../protocols/schema/certificate.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import {
  aCertificate,
  certificateRig,
  DAY_MS,
  DIRECTORY,
  refusal,
  VOTER,
  WORKER,
} from '../../../../support/builders/certificates.ts';
import { settled } from '../../../../support/fake-clock.ts';

function setUp({ id = VOTER, apiDomain = null as string | null, level = 8 } = {}) {
  const rig = certificateRig(level);
  const own = { leader: VOTER as string | null, served: new Set<string>(), lists: [] as string[][] };
  const node = new ServedCertificates(
    { directory: DIRECTORY, apiDomain, functionDomain: 'apps.test' },
    {
      ...rig,
      isServed: async (name) => own.served.has(name),
      onChange: (listener) => rig.stateStore.onApplied(listener),
      consensus: { status: () => ({ ...emptyStatus(id), leader: own.leader }) },
      mesh: {
        id,
        async call(_to, request) {
          assert.equal(request.type, 'certificates-wanted');
          own.lists.push(request.names.map(({ name, kind, tenant }) => `${kind} ${name} ${tenant}`));
          rig.service.want(id, request);
          return succeed({ type: 'ok' });
        },
      },
    },
  );
  node.start();
  const visit = async (name: string, withinMs = 300) => {
    const reply = node.keyPair(name);
    await rig.clock.pass(withinMs);
    return Promise.race([
      reply.then((pair) => (pair.ok ? { cert: pair.value.cert, key: pair.value.key } : pair.error.code)),
      settled().then(() => 'waiting'),
    ]);
  };
  return { ...rig, own, node, visit };
}

test('served domains and the API are asked for at once, and then the node is quiet until their renewal', async () => {
  const { own, clock, addDomain, world } = setUp({ apiDomain: 'api.test' });
  own.served.add('shop.test');
  for (const name of ['shop.test', 'no-url.test']) addDomain(name);
  await clock.pass(2 * ASK_MS);
  assert.deepEqual(own.lists.splice(0), [['api api.test default', 'domain shop.test default'], []]);
  world.asked.length = 0;
  await clock.block(60 * DAY_MS - 3 * ASK_MS);
  assert.deepEqual(own.lists, []);
  await clock.pass(ASK_MS + 100);
  assert.deepEqual(world.asked.sort(), [
    'complete api.test',
    'complete shop.test',
    'order api.test',
    'order shop.test',
  ]);
});

test("a function URL's first visit waits for its certificate, which is renewed only while it is served", async () => {
  const { own, visit, clock } = setUp();
  own.served.add('f.acme.apps.test');
  await clock.pass(100);
  assert.deepEqual(own.lists, []);
  assert.deepEqual(await visit('f.acme.apps.test'), { cert: 'order 3 with key 2', key: 'key 2' });
  assert.deepEqual(own.lists.splice(0), [['function_url f.acme.apps.test acme'], []]);
  own.served.clear();
  await clock.block(61 * DAY_MS);
  assert.deepEqual(own.lists, []);
  own.served.add('f.acme.apps.test');
  await clock.block(DAY_MS);
  assert.deepEqual(own.lists.at(0), ['function_url f.acme.apps.test acme']);
});

test('an unknown name is refused at once, and orders nothing', async () => {
  const { own, visit } = setUp();
  own.served.add('f.localhost');
  for (const name of ['other.test', 'f.apps.test', 'f.localhost', ''])
    assert.equal(await visit(name), 'NOT_FOUND');
  assert.deepEqual(own.lists, []);
});

test('a visit stops waiting after a failure, and without a master only stored certificates serve', async () => {
  const { own, visit, world, node, clock } = setUp();
  for (const name of 'abc') own.served.add(`${name}.apps.test`);
  const pair = await visit('a.apps.test');
  world.onOrder = () => Promise.reject(refusal('FAILED'));
  assert.equal(await visit('b.apps.test'), 'CONFLICT');
  own.leader = null;
  assert.deepEqual(await visit('a.apps.test', 10), pair);
  assert.equal(await visit('c.apps.test'), 'waiting');
  const last = node.keyPair('c.apps.test');
  await clock.pass(WAIT_MS + 100);
  assert.equal((await last).ok, false);
});

test('a certificate whose key the node lacks is asked for, and not served', async () => {
  const { own, visit, world, clock } = setUp({ apiDomain: 'api.test' });
  await clock.pass(300);
  world.hasKey = false;
  world.onOrder = () => Promise.reject(refusal('FAILED'));
  assert.equal(await visit('api.test'), 'CONFLICT');
  await clock.block(DAY_MS);
  assert.deepEqual(own.lists.at(-1), ['api api.test default']);
});

test('a challenge waits for the account only while an order is expected', async () => {
  const idle = setUp();
  assert.equal((await idle.node.thumbprint()).ok, false);
  const { node, world, clock } = setUp({ apiDomain: 'api.test' });
  world.canCommit = false;
  await clock.pass(59_000);
  const thumbprint = node.thumbprint();
  world.canCommit = true;
  await clock.pass(2 * ASK_MS);
  assert.deepEqual(await thumbprint, succeed('print'));
});

test('tenants take turns in the list, each with its failing names last', async () => {
  const { own, apply, clock } = setUp();
  const failure = { message: 'no', count: 3, atMs: 0, notBeforeMs: 0 };
  for (const name of ['a.big', 'b.big.sub', 'c.big', 'a.small']) {
    own.served.add(`${name}.apps.test`);
    const changes = { name: `${name}.apps.test`, ...(name === 'a.big' && { failure }) };
    apply({ type: 'certificate-put', certificate: aCertificate(changes) });
  }
  await clock.pass(10);
  const tenants = own.lists[0]?.map((each) => each.split(' ')[1]?.replace('.apps.test', ''));
  assert.deepEqual(tenants, ['b.big.sub', 'a.small', 'c.big', 'a.big']);
});

test('a worker-only member says that it cannot serve HTTPS', async () => {
  assert.equal(setUp().node.healthWarning, null);
  const { node, visit, own } = setUp({ id: WORKER, apiDomain: 'api.test' });
  assert.match(node.healthWarning ?? '', /worker-only/);
  assert.equal(await visit('api.test'), 'NOT_FOUND');
  assert.deepEqual(own.lists, []);
});

test("another authority's certificate does not count", async () => {
  const { own, apply, clock, record } = setUp({ apiDomain: 'api.test' });
  await clock.pass(300);
  const certificate = record('api.test') ?? assert.fail();
  const { directory, name, revision } = certificate;
  own.lists.length = 0;
  apply({ type: 'certificate-delete', directory, name, revision });
  const staging = { ...certificate, directory: 'https://staging.test/directory', revision: 1 };
  assert.equal(apply({ type: 'certificate-put', certificate: staging }).ok, true);
  await clock.pass(150);
  assert.deepEqual(own.lists[0], ['api api.test default']);
});

test('the old certificate is served with its own key during a renewal', async () => {
  const { visit, world, clock, record } = setUp({ apiDomain: 'api.test' });
  const pair = await visit('api.test');
  world.onComplete = () => new Promise(() => {});
  await clock.block(61 * DAY_MS);
  assert.equal(record('api.test')?.secrets.length, 2);
  assert.deepEqual(await visit('api.test'), pair);
});

test('a name that becomes served without a change of the state is asked for within a minute', async () => {
  const { own, addDomain, clock } = setUp();
  addDomain('shop.test');
  await clock.pass(200);
  own.served.add('shop.test');
  await clock.block(60_000);
  assert.deepEqual(own.lists[0], ['domain shop.test default']);
});

test('a list has no more names than the master accepts', async () => {
  const { own, apply, clock, service } = setUp();
  service.stop();
  for (let index = 0; index <= MAX_WANTED_NAMES; index++) {
    const name = `f${index}.apps.test`;
    own.served.add(name);
    apply({ type: 'certificate-put', certificate: aCertificate({ name }) });
  }
  await clock.pass(10);
  assert.equal(own.lists[0]?.length, MAX_WANTED_NAMES);
});

test("a handshake for a domain stops waiting before the authority's own handshake times out", async () => {
  const { own, visit, world, addDomain } = setUp();
  world.onComplete = () => new Promise(() => {});
  for (const name of ['shop.test', 'f.apps.test']) own.served.add(name);
  addDomain('shop.test');
  assert.equal(await visit('shop.test', SHORT_WAIT_MS - 200), 'waiting');
  assert.equal(await visit('shop.test', SHORT_WAIT_MS + 200), 'CONFLICT');
  assert.equal(await visit('f.apps.test', SHORT_WAIT_MS + 200), 'waiting');
});

test("a name's challenges are answered while it lacks a certificate, is due, or has an order at any authority", async () => {
  const { node, clock, apply, record, stateStore, service } = setUp({ apiDomain: 'api.test' });
  const isAnswered = async (name: string) => (await node.thumbprint(name)).ok;
  await clock.pass(300);
  service.stop();
  assert.equal(await isAnswered('new.test'), true);
  assert.equal(await isAnswered('api.test'), false);
  const directory = 'https://staging.test/directory';
  const account = { ...(stateStore.acmeAccounts.all()[0] ?? assert.fail()), directory, revision: 1 };
  const staging = { ...(record('api.test') ?? assert.fail()), directory, revision: 1 };
  apply({ type: 'acme-account-put', account });
  apply({ type: 'certificate-put', certificate: { ...staging, orderUrl: `${directory}/1` } });
  assert.equal(await isAnswered('api.test'), true);
  apply({ type: 'certificate-put', certificate: { ...staging, revision: 2 } });
  assert.equal(await isAnswered('api.test'), false);
  await clock.block(61 * DAY_MS);
  assert.equal(await isAnswered('api.test'), true);
});

test('each certificate has its own ticket keys, which are replaced regularly', async () => {
  const { node, own, visit, clock } = setUp({ apiDomain: 'api.test' });
  own.served.add('f.apps.test');
  for (const name of ['api.test', 'f.apps.test']) await visit(name);
  const keysOf = async (name: string) => {
    const pair = await node.keyPair(name);
    return pair.ok ? pair.value.ticketKeys : assert.fail(name);
  };
  const keys = await keysOf('api.test');
  assert.notDeepEqual(await keysOf('f.apps.test'), keys);
  await clock.block(TICKET_KEY_MS - 1000);
  assert.deepEqual(await keysOf('api.test'), keys);
  await clock.block(1000);
  assert.notDeepEqual(await keysOf('api.test'), keys);
});
