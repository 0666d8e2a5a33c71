import assert from 'node:assert/strict';
import { mock, test } from 'node:test';
import { EndpointOwners } from '../../../../../node/calls/gateway/instances/endpoint-owners.ts';
import { InstanceApis } from '../../../../../node/worker/process/instance-apis.ts';
import { settled } from '../../../../support/fake-clock.ts';

/** A gateway that confirms a socket when the test resolves `confirmed`. */
function aLink(name: string) {
  const confirmed = Promise.withResolvers<{ message: string } | undefined>();
  return {
    isOpen: true,
    confirmed,
    serveInstance: mock.fn(() => confirmed.promise),
    send: mock.fn((_message: object) => {}),
    originsOf: async (instance: string) => [{ id: `${name} to ${instance}` }],
  };
}

/** One process, p, has an endpoint that has not been reviewed yet. */
function setUp() {
  const first = aLink('first');
  const second = aLink('second');
  const links = [first, second];
  const apis = new InstanceApis();
  const owners = new EndpointOwners({
    apis,
    links: () => links,
    next: () => links.find(({ isOpen }) => isOpen),
  });
  const close = mock.fn();
  const end = apis.add({
    identity: { id: 'p', caller: 'shop/cart', calls: [], token: 't', origins: null },
    handle: { close },
    ownOrigins: () => [{ id: 'daemon to p' }],
  });
  const review = async () => {
    await settled();
    owners.review();
    await settled();
  };
  const handovers = () => ({
    first: first.serveInstance.mock.callCount(),
    second: second.serveInstance.mock.callCount(),
  });
  return { owners, first, second, close, end, review, handovers };
}

test('an endpoint stays with one gateway, and stays open until another can take it', async () => {
  const { first, second, close, review, handovers } = setUp();
  first.confirmed.resolve(undefined);
  await review();
  await review();
  assert.deepEqual(handovers(), { first: 1, second: 0 });
  first.isOpen = second.isOpen = false;
  await review();
  second.isOpen = true;
  await review();
  assert.deepEqual(handovers(), { first: 1, second: 1 });
  assert.equal(close.mock.callCount(), 0);
});

test('a socket that has not arrived is sent again at the next review', async () => {
  const { first, review, handovers } = setUp();
  first.confirmed.resolve({ message: 'lost' });
  await review();
  await review();
  assert.deepEqual(handovers(), { first: 2, second: 0 });
});

test("a former gateway's late failure does not take the endpoint from its successor", async () => {
  const { first, review, handovers } = setUp();
  await review();
  first.isOpen = false;
  await review();
  first.confirmed.resolve({ message: 'lost' });
  await review();
  assert.deepEqual(handovers(), { first: 1, second: 1 });
});

test("an ended process's gateway is told, and its socket is closed once no copy is on its way", async () => {
  const { first, second, close, end, review } = setUp();
  await review();
  first.isOpen = false;
  second.confirmed.resolve(undefined);
  await review();
  end();
  await review();
  assert.deepEqual(second.send.mock.calls[0]?.arguments, [{ type: 'instance-ended', instance: 'p' }]);
  assert.equal(close.mock.callCount(), 0);
  first.confirmed.resolve(undefined);
  await review();
  assert.equal(close.mock.callCount(), 1);
});

test('a gateway learns the origins of the daemon and of the other gateways', async () => {
  const { owners, first } = setUp();
  assert.deepEqual(await owners.originsOf('p', first), [{ id: 'daemon to p' }, { id: 'second to p' }]);
  assert.deepEqual(await owners.originsOf('q', first), [{ id: 'second to q' }]);
});
