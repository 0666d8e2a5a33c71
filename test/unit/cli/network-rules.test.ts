import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EXIT } from '../../../cli/exit-codes.ts';
import { describeNetwork, networkOf } from '../../../cli/network-rules.ts';
import type { Tenant } from '../../../client/index.ts';

test('--network replaces the rules, adds to them, empties them or removes them', () => {
  for (const [values, network] of [
    [
      ['public, db:80,', '::1'],
      ['public', 'db:80', '::1'],
    ],
    [
      ['+db:80,::1', '+public'],
      ['known:80', 'db:80', '::1', 'public'],
    ],
    [['none'], []],
    [['host'], null],
  ] as const)
    assert.deepEqual(networkOf(values, ['known:80']), { network });
  assert.deepEqual(networkOf(['+public'], []), { network: ['public'] });
  assert.deepEqual(networkOf(['public'], undefined), { network: ['public'] });
  assert.deepEqual(networkOf(undefined, ['known:80']), {});
});

test('an unclear value is a usage error, so an empty variable changes no rules', () => {
  for (const [value, message] of [
    ['', /give destinations/],
    ['public,host', /host cannot be combined/],
    ['none,public', /none cannot be combined/],
    ['public,+db:80', /start with \+/],
    ['+db:80', /no rules of its own/],
  ] as const)
    assert.throws(() => networkOf([value], undefined), { exitCode: EXIT.USAGE, message });
});

test("a tenant's line has its own rules, and the parents that bind it", () => {
  const rules = { a: ['public', 'db:80'], 'a.b': undefined, 'a.b.c': ['db:80'], ab: undefined, z: [] };
  const all = Object.entries(rules).map(([name, network]) => ({ name, network }) as Tenant);
  assert.deepEqual(
    all.flatMap((tenant) => describeNetwork(tenant, all)),
    [
      'a may reach public, db:80',
      'a.b may reach what the rules of a allow',
      'a.b.c may reach db:80, within the rules of a',
      'z may reach nothing',
    ],
  );
});
