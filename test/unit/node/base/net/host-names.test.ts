import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HostNames, KEEP_MS } from '../../../../../node/base/net/host-names.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

function setUp() {
  const clock = new FakeClock();
  const asked: ({ name: string } & PromiseWithResolvers<{ address: string }[]>)[] = [];
  const lookup = (name: string) => {
    const answer = Promise.withResolvers<{ address: string }[]>();
    asked.push({ name, ...answer });
    return answer.promise;
  };
  const names = new HostNames({ clock, lookup });
  /** Looks up db, which gets these addresses or this error code. Returns what the name then stands for. */
  const answer = async (found: string[] | string) => {
    const refreshed = names.refresh(['db'], 'acme', 0);
    await settled();
    if (typeof found === 'string') asked.at(-1)?.reject({ code: found });
    else asked.at(-1)?.resolve(found.map((address) => ({ address })));
    await refreshed;
    return names.addressesOf('db');
  };
  return { clock, names, asked, answer };
}

test('an address stays for a while after it was last returned', async () => {
  const { clock, answer } = setUp();
  await answer(['10.0.0.1']);
  clock.advance(KEEP_MS - 1);
  assert.deepEqual(await answer(['10.0.0.2']), ['10.0.0.1', '10.0.0.2']);
  clock.advance(1);
  assert.deepEqual(await answer(['10.0.0.2']), ['10.0.0.2']);
});

test('addresses outlast an outage of the name server, but not the deletion of the name', async () => {
  const { clock, answer } = setUp();
  await answer(['10.0.0.1']);
  clock.advance(KEEP_MS);
  assert.deepEqual(await answer('EAI_AGAIN'), ['10.0.0.1']);
  assert.deepEqual(await answer('ENOTFOUND'), []);
});

test('a name keeps the 256 addresses that were returned last', async () => {
  const { answer } = setUp();
  await answer(Array.from({ length: 256 }, (_, at) => `10.0.0.${at}`));
  const kept = await answer(['10.0.0.0', '10.0.1.0']);
  assert.equal(kept.length, 256);
  assert.equal(kept.includes('10.0.0.1'), false);
});

test('a name is looked up again only when its answer is old enough', async () => {
  const { clock, names, asked, answer } = setUp();
  await answer('EAI_AGAIN');
  clock.advance(99);
  await names.refresh(['db'], 'acme', 100);
  assert.equal(asked.length, 1);
  clock.advance(1);
  void names.refresh(['db'], 'acme', 100);
  await settled();
  assert.equal(asked.length, 2);
});

test('refreshes share the lookup of a name, and no name waits for another', async () => {
  const { names, asked } = setUp();
  void names.refresh(['a', 'a', 'b', 'c'], 'acme', 0);
  void names.refresh(['a', 'd'], 'acme', 0);
  await settled();
  assert.equal(asked.map(({ name }) => name).join(), 'a,b,c,d');
  assert.equal(names.isKnown('a'), false);
});

test('a name is known from its first answer until no rule has it', async () => {
  const { names, answer } = setUp();
  await answer(['10.0.0.1']);
  names.keepOnly(['db']);
  assert.equal(names.isKnown('db'), true);
  names.keepOnly(['other']);
  assert.equal(names.isKnown('db'), false);
  assert.deepEqual(names.addressesOf('db'), []);
});
