/** Decides whether a run is on the node's network, and subjects it to its tenant's network rules there. */
import { DEFAULT_TENANT, isSharedWith, networkAdvice } from '../../../protocols/schema/tenant.ts';
import { RESOLV_CONF } from '../../base/net/resolv-conf.ts';
import { NEEDS_SANDBOX } from '../../code/environments/proxy/build-network.ts';
import { PRIVATE_PORT_ON_NODE } from '../../code/runtimes/http/runtime.ts';
import type { Admission } from '../firewall/firewall.ts';
import { notStarted } from '../process/launch.ts';
import {
  type LaunchPlan,
  PREPARED,
  type Preparation,
  type RunContext,
  type StepFactory,
  type WorkspaceServices,
} from './step.ts';

const unenforced = (cause: string): Preparation =>
  notStarted(`this node cannot enforce the tenant's network rules: ${cause}`);

interface TenantAccess {
  readonly name: string;
  readonly hasRules: boolean;
  /** Whether the tenant may have the node's whole network, as far as the node's options give it to anyone. */
  readonly isUnrestricted: boolean;
}

/** Sets `plan.access.network`, unless the node's default applies. */
function chooseNetwork(
  { job, process }: RunContext,
  plan: LaunchPlan,
  { name, hasRules, isUnrestricted }: TenantAccess,
  { isolator, functions }: WorkspaceServices,
): Preparation {
  if (job.kind === 'build') {
    // A build without network access gets a proxy from the build step.
    const { mode } = functions().buildProxy;
    if (hasRules && !isolator.sandboxed) return unenforced('it has no sandbox');
    if (mode === 'proxy' && !isolator.sandboxed) return notStarted(NEEDS_SANDBOX);
    plan.access.network = !hasRules && isUnrestricted && (mode === 'host' || !isolator.sandboxed);
    return PREPARED;
  }
  if (process.network === false && !isolator.sandboxed)
    return notStarted(
      'the function must run without network access, but this node has no sandbox to enforce that; start the node with --sandbox on, or remove the network setting',
    );
  if (process.network === true && !hasRules && !(isUnrestricted && isolator.allowsNetwork))
    return notStarted(
      `the function needs network access, which this node does not allow: ${networkAdvice(name)}`,
    );
  if (process.network !== undefined) plan.access.network = process.network;
  return PREPARED;
}

export const networkStep: StepFactory = (run, services) => {
  const { isolator, firewall, resolverFiles, functions } = services;
  const tenant = run.policy.tenant?.name ?? DEFAULT_TENANT;
  let endGuard: (() => void) | undefined;
  let admission: Admission | undefined;
  return {
    async prepare(plan) {
      const hasRules = firewall.hasRules(tenant);
      const isUnrestricted =
        !isolator.sandboxed || tenant === DEFAULT_TENANT || isSharedWith(tenant, functions().sharedWith);
      const chosen = chooseNetwork(run, plan, { name: tenant, hasRules, isUnrestricted }, services);
      if (!chosen.ok || !isolator.sharesNetwork(plan.access)) return chosen;
      // A resident process keeps the dispatch of its block, which may be older than the removal of the rules.
      if (run.policy.tenant?.hasNetworkRules && !hasRules && run.resident === undefined)
        return unenforced('it has not received them yet');
      const { log, stop } = plan.control;
      const admitted = await firewall.admit({ tenant, uid: run.user.user.uid, log, stop });
      if (!admitted.ok) return unenforced(admitted.error);
      admission = admitted.value;
      if (admission.isConfined) {
        plan.access.isConfined = true;
        plan.access.privatePort = PRIVATE_PORT_ON_NODE;
      } else if (!isUnrestricted) {
        // --sandbox-network is not for this tenant. The process stays admitted, so that the first rules restart it.
        plan.access.network = false;
        return PREPARED;
      }
      if (isolator.sandboxed)
        plan.access.replaced = { [RESOLV_CONF]: await resolverFiles.pathOf(admission.isConfined) };
      if (plan.access.network && run.owner === null) endGuard = functions().guardLoopback();
      return PREPARED;
    },
    async cleanup() {
      endGuard?.();
      await admission?.release();
    },
  };
};
