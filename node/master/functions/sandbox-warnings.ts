/** Tells a deploy about the nodes whose sandbox cannot give a function what it should have. Pure. */
import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import { isServer, wantsLayer } from '../../../protocols/schema/function.ts';
import { type Answer, conflict, succeed } from '../../../protocols/schema/outcome.ts';
import { hasBehaviour } from '../../../protocols/schema/runtime-revision.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { networkAdvice, tenantOf } from '../../../protocols/schema/tenant.ts';
import { isTrusted } from '../../../protocols/schema/trust.ts';
import type { TenantTable } from '../../cluster/state/tenants.ts';
import {
  isOnNetwork,
  isWithheld,
  type NetworkObstacle,
  type NetworkOffer,
  whyNoNetwork,
} from '../scheduler/filters/platform.ts';

const MAX_NAMED = 5;
const UNSANDBOXED = 'it runs without a sandbox, unlike on the other nodes; "fsched doctor" there says why';
const CONSEQUENCES = {
  writableLayer: 'its files are read-only',
  privatePort:
    "other programs and functions can reach its server's port without a token, as can other machines unless it listens only on loopback",
  opt: 'its layers are searched, but paths under /opt do not exist',
};

type Node = NetworkOffer & Pick<CapacityNotice, 'name' | 'trustedOnly'>;
type Tenants = Pick<TenantTable, 'hasNetworkRules'>;

/** Refuses a function to which no node can give the connections that it needs. */
export function requireNetwork(
  task: Pick<Task, 'name' | 'settings' | 'tenant'>,
  nodes: readonly Node[],
  tenants: Tenants,
): Answer<void> {
  const causeOf = (node: NetworkOffer): NetworkObstacle | null => whyNoNetwork(task, node, tenants);
  const causes = nodes.length === 0 ? [causeOf({})] : nodes.map(causeOf);
  if (causes.includes(null)) return succeed(undefined);
  if (causes.some((cause) => cause?.code !== 'NOT_ALLOWED'))
    return conflict(
      `no node can run ${task.name}: ${byCause(nodes, (node) => causeOf(node)?.message ?? null).join('; ')}`,
    );
  return conflict(
    `${task.name} needs network access, which no node allows: ${networkAdvice(tenantOf(task))}`,
  );
}

export function sandboxWarnings(task: Task, nodes: readonly Node[], tenants: Tenants): string[] {
  const causeOf = (node: Node): NetworkObstacle | null => whyNoNetwork(task, node, tenants);
  const hosts = nodes.filter((node) => causeOf(node) === null);
  const exposing = hosts.filter((node) => isOnNetwork(task, node, tenants));
  const closed = `it has no network access, because --sandbox-network is not for its tenant: ${networkAdvice(tenantOf(task))}`;
  const isMixed = isTrusted(task) && hosts.some(({ trustedOnly }) => !trustedOnly);
  return [
    ...byCause(isMixed ? hosts : [], ({ trustedOnly }) => (trustedOnly ? UNSANDBOXED : null)),
    ...warnAbout('writableLayer', wantsLayer(task) ? hosts : []),
    ...warnAbout('privatePort', isServer(task) && hasBehaviour(task, 'privatePort') ? exposing : []),
    ...byCause(task.settings?.network === undefined ? hosts : [], (node) =>
      node.sharesNetwork && isWithheld(task, node, tenants) ? closed : null,
    ),
    ...byCause(nodes, (node) => {
      const cause = causeOf(node);
      return cause === null || cause.code === 'NOT_ALLOWED'
        ? null
        : `it will not run, because ${cause.message}`;
    }),
  ];
}

/** The tenants without network rules that have work on the node's network. Empty unless several tenants have. */
export function unconfinedTenants(
  tasks: readonly Pick<Task, 'settings' | 'tenant'>[],
  node: NetworkOffer,
  tenants: Tenants,
): string[] {
  const onNetwork = tasks.filter(
    (task) => isOnNetwork(task, node, tenants) && whyNoNetwork(task, node, tenants) === null,
  );
  const names = [...new Set(onNetwork.map(tenantOf))].sort();
  return names.length < 2 ? [] : names.filter((tenant) => !tenants.hasNetworkRules({ tenant }));
}

/**
 * Describes the functions that a node with `--allow-network` refuses because of their tenant, or returns null. A deploy
 * cannot create them, but an upgrade, a restore or the removal of rules can.
 * @param tasks all versions, oldest first
 */
export function describeWithheld(
  tasks: readonly Pick<Task, 'name' | 'settings' | 'tenant'>[],
  node: NetworkOffer,
  tenants: Tenants,
): string | null {
  const newest = new Map(tasks.map((task) => [`${tenantOf(task)}/${task.name}`, task]));
  const refused = [...newest].filter(([, task]) => task.settings?.network && isWithheld(task, node, tenants));
  const [first] = refused;
  if (first === undefined) return null;
  const names = listed(refused.map(([name]) => name));
  return `${names} cannot run here, because --allow-network is not for their tenant: ${networkAdvice(tenantOf(first[1]))}`;
}

export const layerWarnings = (nodes: readonly Node[]): string[] => warnAbout('opt', nodes);

const warnAbout = (feature: keyof typeof CONSEQUENCES, nodes: readonly Node[]): string[] =>
  byCause(nodes, ({ sandboxLacks = {} }) =>
    sandboxLacks[feature] === undefined ? null : `${CONSEQUENCES[feature]}: ${sandboxLacks[feature]}`,
  );

/** Returns one line for each cause, with the names of its nodes. */
function byCause(nodes: readonly Node[], causeOf: (node: Node) => string | null): string[] {
  return [...Map.groupBy(nodes, causeOf)].flatMap(([cause, same]) =>
    cause === null ? [] : [`on ${listed(same.map(({ name }) => name))}, ${cause}`],
  );
}

function listed(names: readonly string[]): string {
  const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : '';
  return names.slice(0, MAX_NAMED).join(', ') + more;
}
