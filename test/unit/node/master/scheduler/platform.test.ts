import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  NOT_ALLOWED,
  NodeFitness,
  whyNoNetwork,
} from '../../../../../node/master/scheduler/filters/platform.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { stateWithTask, TASK } from '../../cluster/state/fixtures.ts';

const ON = { network: true };
const CALLING = { calls: ['mail'] };
const SHARING = { sharesNetwork: true } as const;
const NO_FIREWALL = { sandboxLacks: { networkRules: 'no nftables' } };
const NO_PORTS = { allowsNetwork: true, sandboxLacks: { privatePort: 'no ptrace' } };
const NO_ENDPOINT = { sandboxLacks: { calls: 'no launcher' } };
const UNENFORCED = "the tenant's network rules cannot be enforced: no nftables";

for (const [title, settings, node, hasRules, cause] of [
  ['the network needs --allow-network', ON, {}, false, NOT_ALLOWED.message],
  ['rules stand in for --allow-network', ON, {}, true, null],
  [
    '--allow-network does not stand in for a firewall',
    ON,
    { ...NO_FIREWALL, allowsNetwork: true },
    true,
    UNENFORCED,
  ],
  ['a tenant without rules needs no firewall', ON, { ...NO_FIREWALL, allowsNetwork: true }, false, null],
  ['a function without the network needs no firewall', {}, NO_FIREWALL, true, null],
  ["a node's default network needs one", {}, { ...NO_FIREWALL, ...SHARING }, true, UNENFORCED],
  ['opting out of that network needs none', { network: false }, { ...NO_FIREWALL, ...SHARING }, true, null],
  ["a node's default network needs no permission", {}, SHARING, false, null],
  ['calls need an endpoint', CALLING, NO_ENDPOINT, false, '--calls does not work: no launcher'],
  ['other functions need no endpoint', {}, NO_ENDPOINT, false, null],
  ['calls need no private ports without the network', CALLING, NO_PORTS, false, null],
  [
    'calls need them on the network',
    { ...CALLING, ...ON },
    NO_PORTS,
    false,
    '--calls does not work: no ptrace',
  ],
] as const)
  test(title, () => {
    assert.equal(
      whyNoNetwork({ settings }, node, { hasNetworkRules: () => hasRules })?.message ?? null,
      cause,
    );
  });

test("a node's network is for the tenant default, and for those that it is shared with", () => {
  const { stateStore, apply } = stateWithTask();
  const fitness = new NodeFitness({ stateStore });
  for (const name of ['acme', 'acme.web', 'default.guest']) apply(putTenant(name));
  const nodes = { reserved: [], named: ['acme'], open: ['*'], unsandboxed: undefined };
  for (const [node, sharedWith] of Object.entries(nodes))
    fitness.update({ node, allowsNetwork: true, ...SHARING, ...(sharedWith && { sharedWith }) });
  const unfit = (tenant: string, settings: object) => {
    const id = `${tenant}-${Object.keys(settings)}`;
    apply({ type: 'task-create', task: { ...TASK, id, name: id, tenant, settings } });
    return [...fitness.unfitFor({ taskId: id })];
  };
  assert.deepEqual(unfit('default', ON), []);
  assert.deepEqual(unfit('acme', ON), ['reserved']);
  assert.deepEqual(unfit('acme.web', ON), ['reserved', 'named']);
  assert.deepEqual(unfit('default.guest', ON), ['reserved', 'named']);
  assert.deepEqual(unfit('acme.web', {}), []);
});

test("the nodes that can run a plain task follow its tenant's rules and the nodes' firewalls", () => {
  const { stateStore, apply } = stateWithTask();
  const fitness = new NodeFitness({ stateStore });
  const unfit = () => [...fitness.unfitFor({ taskId: TASK.id })];
  fitness.update({ node: 'able', ...SHARING });
  fitness.update({ node: 'unable', ...SHARING, ...NO_FIREWALL });
  assert.deepEqual(unfit(), []);
  const tenant = { name: 'default', weight: 1, limits: NO_LIMITS, createdAtMs: 1 };
  apply({ type: 'tenant-put', tenant: { ...tenant, network: [] } });
  assert.deepEqual(unfit(), ['unable']);
  fitness.update({ node: 'unable', ...SHARING });
  assert.deepEqual(unfit(), []);
});

test('a function that needs the network gets nodes as soon as its tenant has rules', () => {
  const { stateStore, apply } = stateWithTask();
  apply({ type: 'task-create', task: { ...TASK, id: 'f', name: 'f', settings: ON } });
  const fitness = new NodeFitness({ stateStore });
  fitness.update({ node: 'n' });
  assert.deepEqual([...fitness.unfitFor({ taskId: 'f' })], ['n']);
  const tenant = { name: 'default', weight: 1, limits: NO_LIMITS, createdAtMs: 1, network: ['public'] };
  apply({ type: 'tenant-put', tenant });
  assert.deepEqual([...fitness.unfitFor({ taskId: 'f' })], []);
});
