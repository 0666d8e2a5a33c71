/** Tells a deploy about the nodes whose sandbox cannot give a function what it should have. Pure. */
import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import { isServer, wantsLayer } from '../../../protocols/schema/function.ts';
import { type Answer, conflict, succeed } from '../../../protocols/schema/outcome.ts';
import { hasBehaviour } from '../../../protocols/schema/runtime-revision.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { TenantTable } from '../../cluster/state/tenants.ts';
import { type NetworkObstacle, type NetworkOffer, whyNoNetwork } from '../scheduler/filters/platform.ts';

const MAX_NAMED = 5;
const CONSEQUENCES = {
  writableLayer: 'its files are read-only',
  privatePort: "other programs and functions can reach its server's port without a token",
  opt: 'its layers are searched, but paths under /opt do not exist',
};

type Node = NetworkOffer & Pick<CapacityNotice, 'name'>;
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
    `${task.name} needs network access, which no node allows: have an admin list its destinations, as in "fsched tenants set ${tenantOf(task)} --network public,127.0.0.1:5432", or start nodes with --allow-network`,
  );
}

export function sandboxWarnings(task: Task, nodes: readonly Node[], tenants: Tenants): string[] {
  const causeOf = (node: Node): NetworkObstacle | null => whyNoNetwork(task, node, tenants);
  const hosts = nodes.filter((node) => causeOf(node) === null);
  const exposing = hosts.filter(({ sharesNetwork }) => task.settings?.network ?? sharesNetwork);
  return [
    ...warnAbout('writableLayer', wantsLayer(task) ? hosts : []),
    ...warnAbout('privatePort', isServer(task) && hasBehaviour(task, 'privatePort') ? exposing : []),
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
    (task) => (task.settings?.network ?? node.sharesNetwork) && whyNoNetwork(task, node, tenants) === null,
  );
  const names = [...new Set(onNetwork.map(tenantOf))].sort();
  return names.length < 2 ? [] : names.filter((tenant) => !tenants.hasNetworkRules({ tenant }));
}

export const layerWarnings = (nodes: readonly Node[]): string[] => warnAbout('opt', nodes);

const warnAbout = (feature: keyof typeof CONSEQUENCES, nodes: readonly Node[]): string[] =>
  byCause(nodes, ({ sandboxLacks = {} }) =>
    sandboxLacks[feature] === undefined ? null : `${CONSEQUENCES[feature]}: ${sandboxLacks[feature]}`,
  );

/** Returns one line for each cause, with the names of its nodes. */
function byCause(nodes: readonly Node[], causeOf: (node: Node) => string | null): string[] {
  return [...Map.groupBy(nodes, causeOf)].flatMap(([cause, same]) => {
    const names = same.slice(0, MAX_NAMED).map(({ name }) => name);
    const more = same.length > MAX_NAMED ? ` and ${same.length - MAX_NAMED} more` : '';
    return cause === null ? [] : [`on ${names.join(', ')}${more}, ${cause}`];
  });
}
