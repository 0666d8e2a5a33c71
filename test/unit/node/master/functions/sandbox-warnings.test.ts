import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  describeWithheld,
  requireNetwork,
  sandboxWarnings,
  unconfinedTenants,
} from '../../../../../node/master/functions/sandbox-warnings.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { NO_RULES } from '../../../../support/no-rules.ts';

const sandboxLacks = { writableLayer: 'no overlay', privatePort: 'no ptrace' };
const NODES = [
  { name: 'able', allowsNetwork: true },
  { name: 'closed', sandboxLacks },
  { name: 'allowing', allowsNetwork: true, sandboxLacks },
  { name: 'open', allowsNetwork: true, sharesNetwork: true as const, sandboxLacks },
];

function warned(runtime: 'http' | 'node', settings = {}, revision = 3): string[] {
  const deployment = { handler: { runtime, file: 'a', name: 'a' }, dependencies: null, revision };
  return sandboxWarnings({ ...handlerTask('f'), deployment, settings }, NODES, NO_RULES).map((text) =>
    text.replace(/, (?:its|other) .*:/, ':'),
  );
}

test('a deploy names the nodes where a server is read-only or its port is open, with the cause', () => {
  assert.deepEqual(warned('http'), ['on closed, allowing, open: no overlay', 'on open: no ptrace']);
  assert.deepEqual(warned('http', { network: false }), ['on closed, allowing, open: no overlay']);
  assert.deepEqual(warned('http', { network: true }), [
    'on allowing, open: no overlay',
    'on allowing, open: no ptrace',
  ]);
});

test('handlers and earlier revisions get no warning about what they would not use', () => {
  assert.deepEqual([warned('node', { network: true }), warned('http', { network: true }, 2)], [[], []]);
});

test('a deploy names the nodes without a sandbox, if others have one and the function may run on both', () => {
  const bare = { name: 'bare', trustedOnly: true as const };
  const task = handlerTask('f');
  const mixed = [{ name: 'able' }, bare];
  assert.match(sandboxWarnings(task, mixed, NO_RULES).join(), /^on bare, it runs without a sandbox/);
  assert.deepEqual(sandboxWarnings(task, [bare], NO_RULES), []);
  assert.deepEqual(sandboxWarnings({ ...task, tenant: 'shop' }, mixed, NO_RULES), []);
});

const WITH_RULES = { hasNetworkRules: () => true };
const ON_NETWORK = { ...handlerTask('f'), tenant: 'shop', settings: { network: true } };
const NOBODY: string[] = [];
const lacking = (name: string, networkRules = 'no nftables') => ({ name, sandboxLacks: { networkRules } });

test('a deploy is refused only if no node can give the function its network, with the remedy or each cause', () => {
  for (const [nodes, tenants, expected] of [
    [[], NO_RULES, /tenants set shop --network/],
    [[lacking('a')], NO_RULES, /tenants set shop --network/],
    [[{ name: 'a' }, { name: 'b', allowsNetwork: true }], NO_RULES, /^accepted$/],
    [
      [{ name: 'a', allowsNetwork: true, sharedWith: NOBODY }],
      NO_RULES,
      /tenants set shop .*--share-with shop$/,
    ],
    [[], WITH_RULES, /^accepted$/],
    [[lacking('a'), { name: 'b' }], WITH_RULES, /^accepted$/],
    [[lacking('a'), lacking('b', 'no root'), lacking('c')], WITH_RULES, /on a, c, .*nftables; on b, .*root$/],
  ] as const) {
    const answer = requireNetwork(ON_NETWORK, nodes, tenants);
    assert.match(answer.ok ? 'accepted' : answer.error.message, expected);
  }
});

test('a deploy names up to five of the nodes that cannot enforce its rules', () => {
  const warningsOn = (names: string) =>
    sandboxWarnings(ON_NETWORK, [{ name: 'able' }, ...[...names].map((name) => lacking(name))], WITH_RULES);
  assert.match(warningsOn('abcde').join('\n'), /^on a, b, c, d, e, it will not run, .*no nftables$/);
  assert.match(warningsOn('abcdefg').join('\n'), /^on a, b, c, d, e and 2 more, /);
});

test('a deploy says that --sandbox-network gives its tenant nothing', () => {
  const nodes = [{ name: 'a', allowsNetwork: true, sharesNetwork: true as const, sharedWith: NOBODY }];
  const plain = { ...handlerTask('f'), tenant: 'shop' };
  assert.match(sandboxWarnings(plain, nodes, NO_RULES).join(), /^on a, .*tenants set shop --network/);
  assert.deepEqual(sandboxWarnings(plain, nodes, WITH_RULES), []);
  assert.deepEqual(sandboxWarnings({ ...plain, tenant: 'default' }, nodes, NO_RULES), []);
  assert.deepEqual(sandboxWarnings({ ...plain, settings: { network: false } }, nodes, NO_RULES), []);
});

test('a node names the functions whose newest version needs a network that it withholds', () => {
  const node = { sharedWith: NOBODY };
  const others = [
    { ...ON_NETWORK, tenant: 'default' },
    { ...ON_NETWORK, name: 'g' },
    { name: 'g', tenant: 'shop' },
  ];
  assert.equal(describeWithheld(others, node, NO_RULES), null);
  assert.match(describeWithheld([...others, ON_NETWORK], node, NO_RULES) ?? '', /^shop\/f cannot run/);
  assert.equal(describeWithheld([ON_NETWORK], node, WITH_RULES), null);
});

test("tenants without rules are named once several tenants are on the node's network", () => {
  const tenants = { hasNetworkRules: ({ tenant = '' }) => tenant === 'ruled' };
  const named = (names: string[], node = { allowsNetwork: true }) => {
    const tasks = names.map((tenant) => ({ tenant, settings: { network: tenant !== 'offline' } }));
    return unconfinedTenants(tasks, node, tenants);
  };
  assert.deepEqual(named(['b', 'a', 'a', 'offline']), ['a', 'b']);
  assert.deepEqual(named(['a', 'ruled']), ['a']);
  assert.deepEqual(named(['a', 'a', 'offline']), []);
  assert.deepEqual(named(['a', 'b'], { allowsNetwork: false }), []);
});
