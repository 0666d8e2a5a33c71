/** The workspace steps that give a process its network and its identity. No process is started. */
import assert from 'node:assert/strict';
import { describe, mock, test } from 'node:test';
import { PRIVATE_PORT_ON_NODE } from '../../../../node/code/runtimes/http/runtime.ts';
import type { NetworkUser } from '../../../../node/worker/firewall/firewall.ts';
import type { RunAccess } from '../../../../node/worker/isolation/types.ts';
import { ProcessControl } from '../../../../node/worker/process/process-control.ts';
import { apiVariables, identityStep, proxyExemption } from '../../../../node/worker/workspace/identity.ts';
import { networkStep } from '../../../../node/worker/workspace/network.ts';
import type {
  LaunchPlan,
  RunContext,
  StepFactory,
  WorkspaceServices,
} from '../../../../node/worker/workspace/step.ts';
import { fail, succeed } from '../../../../protocols/schema/outcome.ts';
import { aLaunch } from '../../../support/builders/workloads.ts';

const BUILD = { build: { stage: 'build' } };
const ON = { network: true };
const RULED = { tenant: { name: 'shop', weights: [1], hasNetworkRules: true } };
const OF_SHOP = { tenant: { name: 'shop', weights: [1] } };
const OFF = { network: false };
const CONFINED = {
  isConfined: true,
  privatePort: PRIVATE_PORT_ON_NODE,
  replaced: { '/etc/resolv.conf': 'confined' },
};
const OPEN = { ...ON, replaced: { '/etc/resolv.conf': 'host' } };

async function prepare(
  factory: StepFactory,
  order: object,
  {
    hasRules = false,
    sandboxed = true,
    sandboxNetwork = false,
    allowsNetwork = false,
    proxy = 'auto',
    sharedWith = [] as readonly string[],
    lacks = {},
    firewallLack = '',
    context = {},
  } = {},
) {
  const release = mock.fn(async () => {});
  const admit = mock.fn(async (_user: NetworkUser) =>
    firewallLack ? fail(firewallLack) : succeed({ isConfined: hasRules, release }),
  );
  const guard = { count: 0 };
  const guardLoopback = () => {
    guard.count++;
    return () => guard.count--;
  };
  const sharesNetwork = ({ network }: RunAccess) => !sandboxed || (network ?? sandboxNetwork);
  const step = factory(
    {
      ...aLaunch(order),
      directory: '/run',
      owner: {},
      user: { user: { uid: 7 } },
      ...context,
    } as unknown as RunContext,
    {
      isolator: { sandboxed, allowsNetwork, sharesNetwork, lacks },
      firewall: { hasRules: () => hasRules, admit },
      resolverFiles: { pathOf: async (isConfined: boolean) => (isConfined ? 'confined' : 'host') },
      functions: () => ({ buildProxy: { mode: proxy }, sharedWith, guardLoopback }),
    } as unknown as WorkspaceServices,
  );
  const plan = { access: {}, control: new ProcessControl() } as LaunchPlan;
  const outcome = await step?.prepare(plan);
  const result = outcome === undefined ? 'no step' : outcome.ok ? 'prepared' : outcome.error.message;
  return { result, plan, step, admit, release, guard };
}

describe("a process's network", () => {
  for (const [title, order, node, access, isAdmitted] of [
    ['a function that does not ask has none', {}, { hasRules: true }, {}, false],
    ['rules stand in for --allow-network', ON, { hasRules: true }, { ...ON, ...CONFINED }, true],
    ["rules bind a node's default network", {}, { hasRules: true, sandboxNetwork: true }, CONFINED, true],
    ['a function can opt out', { network: false }, { sandboxNetwork: true }, { network: false }, false],
    ['the firewall knows unconfined processes too', ON, { allowsNetwork: true }, OPEN, true],
    ['a build prefers the proxy', BUILD, {}, { network: false }, false],
    ['a build is on the network without a proxy', BUILD, { proxy: 'host' }, OPEN, true],
    ['a build is on the network without a sandbox', BUILD, { sandboxed: false }, ON, true],
    ['a build under rules stays off it', BUILD, { proxy: 'host', hasRules: true }, { network: false }, false],
    ['--sandbox-network is not for other tenants', OF_SHOP, { sandboxNetwork: true }, OFF, true],
    ['--build-network host is not for them', { ...BUILD, ...OF_SHOP }, { proxy: 'host' }, OFF, false],
    [
      '--share-with names one',
      { ...ON, ...OF_SHOP },
      { allowsNetwork: true, sharedWith: ['shop'] },
      OPEN,
      true,
    ],
    ['--share-with names all', { ...BUILD, ...OF_SHOP }, { proxy: 'host', sharedWith: ['*'] }, OPEN, true],
    ['every tenant has it without a sandbox', OF_SHOP, { sandboxed: false }, {}, true],
  ] as const)
    test(title, async () => {
      const { result, plan, admit } = await prepare(networkStep, order, node);
      assert.equal(result, 'prepared');
      assert.deepEqual(plan.access, access);
      assert.equal(admit.mock.callCount(), Number(isAdmitted));
    });

  test('a process does not start if the node cannot keep it within its network', async () => {
    for (const [order, node, cause] of [
      [ON, {}, /--allow-network/],
      [{ ...ON, ...OF_SHOP }, { allowsNetwork: true, sharedWith: ['other'] }, /tenants set shop --network/],
      [RULED, { sandboxNetwork: true }, /not received/],
      [{ network: false }, { sandboxed: false }, /--sandbox on/],
      [ON, { hasRules: true, firewallLack: 'no nftables' }, /network rules: no nftables/],
      [{ ...ON, ...RULED }, { allowsNetwork: true, sharedWith: ['shop'] }, /not received/],
      [{ ...BUILD, ...RULED }, { proxy: 'host', sharedWith: ['shop'] }, /not received/],
      [BUILD, { hasRules: true, sandboxed: false }, /network rules: it has no sandbox/],
      [BUILD, { proxy: 'proxy', sandboxed: false }, /sandbox/],
    ] as const)
      assert.match((await prepare(networkStep, order, node)).result, cause);
  });

  test("a resident process starts although its dispatch is older than the rules' removal", async () => {
    const node = { allowsNetwork: true, sharedWith: ['shop'], context: { resident: {} } };
    assert.equal((await prepare(networkStep, { ...ON, ...RULED }, node)).result, 'prepared');
  });

  test("the firewall has the process's tenant, uid and controls until the clean-up", async () => {
    const { plan, step, admit, release } = await prepare(
      networkStep,
      { ...ON, ...RULED },
      { hasRules: true },
    );
    const { log, stop } = plan.control;
    assert.deepEqual(admit.mock.calls[0]?.arguments, [{ tenant: 'shop', uid: 7, log, stop }]);
    assert.equal(release.mock.callCount(), 0);
    await step?.cleanup?.();
    assert.equal(release.mock.callCount(), 1);
  });

  test("loopback is guarded only while a process has the network as the daemon's user", async () => {
    const node = { allowsNetwork: true };
    assert.equal((await prepare(networkStep, ON, node)).guard.count, 0);
    const { step, guard } = await prepare(networkStep, ON, { ...node, context: { owner: null } });
    assert.equal(guard.count, 1);
    await step?.cleanup?.();
    assert.equal(guard.count, 0);
  });
});

describe("a process's identity", () => {
  const CALLING = { identity: { name: 'cart', calls: ['mail'] } };

  test('is not given to a function without --calls, or to a build', async () => {
    assert.equal((await prepare(identityStep, {})).result, 'no step');
    assert.equal((await prepare(identityStep, { ...CALLING, ...BUILD })).result, 'no step');
  });

  test("needs private ports only on the node's network", async () => {
    const lacks = { privatePort: 'no ptrace' };
    const resultOn = async (node: object) => (await prepare(identityStep, CALLING, node)).result;
    assert.equal(await resultOn({ lacks }), 'prepared');
    assert.match(await resultOn({ lacks, sandboxNetwork: true }), /^--calls .*no ptrace/);
    assert.match(await resultOn({ lacks: { calls: 'no launcher' } }), /^--calls .*no launcher/);
    const { plan } = await prepare(identityStep, CALLING, { sandboxNetwork: true });
    assert.equal(plan.access.privatePort, PRIVATE_PORT_ON_NODE);
  });

  test("has a token of its own, and a port that is not the server's", async () => {
    const { plan: first } = await prepare(identityStep, CALLING);
    const deployment = { handler: { runtime: 'http', port: first.access.api?.port } };
    const { plan: second } = await prepare(identityStep, { ...CALLING, deployment });
    const variables = second.defaultVariables?.({});
    assert.notEqual(second.access.api?.port, first.access.api?.port);
    assert.equal(variables?.FSCHED_API, `http://127.0.0.1:${second.access.api?.port}`);
    assert.notEqual(variables?.FSCHED_API_TOKEN, first.defaultVariables?.({}).FSCHED_API_TOKEN);
  });

  test("leads our client and AWS's to the endpoint, and sets no AWS keys", () => {
    assert.deepEqual(apiVariables(9, 'token', {}), {
      FSCHED_API: 'http://127.0.0.1:9',
      FSCHED_API_TOKEN: 'token',
      AWS_ENDPOINT_URL_LAMBDA: 'http://127.0.0.1:9',
      AWS_REGION: 'us-east-1',
      AWS_DEFAULT_REGION: 'us-east-1',
      AWS_CONTAINER_CREDENTIALS_FULL_URI: 'http://127.0.0.1:9/credentials',
      AWS_CONTAINER_AUTHORIZATION_TOKEN: 'token',
    });
  });

  test("bypasses the function's proxy, whose other exemptions stay", () => {
    assert.deepEqual(proxyExemption({ https_proxy: 'p', http_proxy: '', no_proxy: 'a' }), {});
    assert.deepEqual(proxyExemption({ ALL_PROXY: 'p' }), { no_proxy: '127.0.0.1', NO_PROXY: '127.0.0.1' });
    assert.deepEqual(proxyExemption({ http_proxy: 'p', NO_PROXY: 'a' }), {
      no_proxy: 'a,127.0.0.1',
      NO_PROXY: 'a,127.0.0.1',
    });
    assert.deepEqual(proxyExemption({ http_proxy: 'p', no_proxy: '*', NO_PROXY: 'b' }), {
      no_proxy: '*',
      NO_PROXY: 'b,127.0.0.1',
    });
  });

  test("keeps the function's own region, and sends no token to its own source of credentials", () => {
    assert.equal(apiVariables(9, 't', { AWS_REGION: 'eu-west-1' }).AWS_DEFAULT_REGION, 'eu-west-1');
    assert.equal(apiVariables(9, 't', { AWS_DEFAULT_REGION: 'eu-west-1' }).AWS_REGION, 'eu-west-1');
    const variables = apiVariables(9, 't', { A: '', AWS_CONTAINER_CREDENTIALS_RELATIVE_URI: '/own' });
    assert.doesNotMatch(Object.keys(variables).join(), /AWS_CONTAINER_/);
  });

  test("does not hide an EC2 instance's role from a function that can use it", () => {
    assert.equal(apiVariables(9, 't', {}, true).AWS_CONTAINER_AUTHORIZATION_TOKEN, undefined);
    const declining = { AWS_EC2_METADATA_DISABLED: 'true' };
    assert.equal(apiVariables(9, 't', declining, true).AWS_CONTAINER_AUTHORIZATION_TOKEN, 't');
  });
});
