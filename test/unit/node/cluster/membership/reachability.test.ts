import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { explainUnreachable, locationsOf } from '../../../../../node/cluster/membership/reachability.ts';

const here = () => new Set(['this-machine', '10.0.0.1', 'fd00::1']);
const LOOPBACK = ['/ip4/127.0.0.1/tcp/8301'];
const explain = async (told: readonly string[], ...targets: string[]) =>
  explainUnreachable(told, await locationsOf(targets), here);

describe('whether others can reach a node', () => {
  test('a node that advertises only loopback and joins a remote host gets a warning with the flags to use', async () => {
    for (const target of ['10.0.0.2:8300', '[fd00::2]:8300', 'node-2.example', '/dns4/node-2/tcp/1']) {
      const why = (await explain(LOOPBACK, '127.0.0.1:1', target)) ?? assert.fail(target);
      assert.ok(why.includes(`${target} is on another machine`), why);
      assert.match(why, /--listen 0\.0\.0\.0:8301.*--announce HOST:PORT/);
    }
  });

  test('there is no reachability warning if all nodes are on one machine', async () => {
    for (const target of [
      '127.0.0.2:8300',
      '[::1]:1',
      'localhost',
      'this-machine',
      '10.0.0.1:1',
      '[fd00::1]',
    ])
      assert.equal(await explain(LOOPBACK, target), null, target);
    assert.equal(await explain(LOOPBACK), null);
  });

  test('there is no reachability warning if the node advertises an address other than loopback', async () => {
    for (const address of ['/ip4/10.0.0.1/tcp/1', '/ip6/fd00::1/tcp/1', '/dns/node-1.example/tcp/1'])
      assert.equal(await explain([...LOOPBACK, address], '10.0.0.2'), null, address);
  });

  test('the reachability warning names the right port for an IPv6 loopback address', async () => {
    assert.match((await explain(['/ip6/::1/tcp/7'], '10.0.0.2')) ?? '', /--listen 0\.0\.0\.0:7/);
  });
});
