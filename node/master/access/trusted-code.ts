/** Decides which versions and runs are untrusted, and refuses those that no member may run. */
import { supports } from '../../../protocols/schema/features.ts';
import { type Answer, conflict, fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { DEFAULT_TENANT, tenantOf } from '../../../protocols/schema/tenant.ts';
import { isTrusted, SANDBOX_REMEDY, TRUSTED_ONLY, type Trust } from '../../../protocols/schema/trust.ts';
import { secretNamesOf } from '../../cluster/state/stored-secrets.ts';
import { type ClusterState, requireFeature } from '../cluster/feature-level.ts';

type Version = Pick<Task, 'name' | 'tenant' | 'untrusted'>;

interface Call extends Trust {
  readonly command?: string | null;
  readonly inputs?: readonly unknown[];
  readonly secrets?: readonly { readonly name: string }[];
}

/** A member that has not been heard yet may have a sandbox. */
export function runsOnlyTrusted({ stateStore, statusCache }: ClusterState): boolean {
  const members = stateStore.members();
  return members.length > 0 && members.every(({ id }) => statusCache.get(id)?.notice.trustedOnly);
}

export const hasTrustedOnlyNode = ({ stateStore, statusCache }: ClusterState): boolean =>
  stateStore.members().some(({ id }) => statusCache.get(id)?.notice.trustedOnly);

/** Why no node runs an untrusted version, and the remedies. */
export const whyUntrusted = (version: Version): string =>
  tenantOf(version) === DEFAULT_TENANT
    ? `its code or settings come from a caller without the scope admin, and ${TRUSTED_ONLY}; deploy it with --reset as an administrator, or give a node a sandbox: ${SANDBOX_REMEDY}`
    : `it belongs to the tenant ${tenantOf(version)}, and ${TRUSTED_ONLY}; ${SANDBOX_REMEDY}`;

/** Returns the mark for the log. Unmarked work would pass as trusted, so it waits for the upgrade where that matters. */
function mark(cluster: ClusterState): Answer<Trust> {
  if (supports(cluster.stateStore.featureLevel, 'trustedCode')) return succeed({ untrusted: true });
  const supported = hasTrustedOnlyNode(cluster) ? requireFeature('trustedCode', cluster) : null;
  return supported?.ok === false ? supported : succeed({});
}

/**
 * Returns a future version with its mark.
 * @param sources the request, and the stored versions from which the new one takes code, settings or secrets
 */
export function withTrust<Draft extends Version>(
  draft: Draft,
  sources: readonly (Trust | undefined)[],
  cluster: ClusterState,
): Answer<Draft> {
  const isDefault = tenantOf(draft) === DEFAULT_TENANT;
  if (isDefault && sources.every((each) => !each?.untrusted)) return succeed(draft);
  if (runsOnlyTrusted(cluster)) return conflict(`no node may run ${draft.name}: ${whyUntrusted(draft)}`);
  const trust = isDefault ? mark(cluster) : succeed({});
  return trust.ok ? succeed({ ...draft, ...trust.value }) : trust;
}

/**
 * Whether a caller without the scope `admin` does more than pass data: it gives a command, replaces a secret, or places
 * files beside the code, where an interpreter would import them.
 */
export function shapesCode(task: Task, { untrusted, command, inputs = [], secrets = [] }: Call): boolean {
  if (untrusted === undefined) return false;
  // A handler's command cannot be changed.
  const hasCommand = !task.deployment?.handler && (command ?? task.command) !== task.command;
  const hasFiles = inputs.length > 0 && task.settings?.inputs === undefined;
  return hasCommand || hasFiles || secrets.some(({ name }) => secretNamesOf(task).includes(name));
}

/**
 * Returns the mark of a run, or of the schedule or array that will create runs.
 * @param isShaped whether a caller without the scope `admin` has chosen what it executes
 */
export function trustOfRun(task: Version, isShaped: boolean, cluster: ClusterState): Answer<Trust> {
  // With this code, triggers and schedules keep their work until a node can run it.
  if (!isTrusted(task) && runsOnlyTrusted(cluster))
    return fail({ code: 'UNAVAILABLE', message: `no node may run ${task.name}: ${whyUntrusted(task)}` });
  // The version's own mark is not enough, because the work may pass to a later version.
  if (!isShaped || tenantOf(task) !== DEFAULT_TENANT) return succeed({});
  return runsOnlyTrusted(cluster)
    ? conflict(
        `no node may run ${task.name} with a command, undeclared input files or replaced secrets from a caller without the scope admin: ${TRUSTED_ONLY}; ${SANDBOX_REMEDY}`,
      )
    : mark(cluster);
}
