/** What a restored cluster holds back, because the original may still run, and the options that it lacks. */
import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import { type Answer, succeed } from '../../../protocols/schema/outcome.ts';
import {
  holdsTriggers,
  isRehearsal,
  type RecordedOption,
  type Restoration,
} from '../../../protocols/schema/restoration.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { labelOf } from '../../../protocols/schema/volume-advice.ts';
import { functionKey } from '../../base/lib/function-reference.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { type Propose, unavailable } from '../propose.ts';
import { isPaused } from './plan.ts';

export const REHEARSAL =
  'this cluster is a rehearsal, which sends nothing outside: for a real one, restore again without --rehearsal';
const SILENT =
  'this cluster was restored or recovered, so it tells no monitor: if it replaces the original, run "fsched promote"';
const HELD =
  'this cluster was restored, so its triggers take no messages, and it tells no monitor: if it replaces the original, run "fsched promote"';
const MAX_NAMED = 3;

type Origin = Pick<StateStore, 'restoration' | 'backupPlan'>;

export interface RestorationDependencies {
  readonly stateStore: Origin;
  readonly clusterId: () => string | null;
  readonly propose: Propose;
  readonly clock: Pick<Clock, 'nowMs'>;
}

/**
 * Whether heartbeats and messages about problems are held back. A cluster that was recovered, or restored by 0.6.0,
 * has no role of its own, but has another cluster's plan for backups.
 */
export function isSilent({ restoration, backupPlan }: Origin, clusterId: string | null): boolean {
  if (restoration !== null && restoration.role !== 'real') return true;
  return restoration?.clusterId !== clusterId && backupPlan !== null && isPaused(backupPlan, clusterId);
}

export async function endSilence(deps: RestorationDependencies): Promise<Answer<void>> {
  const { stateStore, propose, clock } = deps;
  const clusterId = deps.clusterId();
  if (clusterId === null || !isSilent(stateStore, clusterId)) return succeed(undefined);
  const old = stateStore.restoration ?? { takenAtMs: clock.nowMs(), nodeOptions: {} };
  const outcome = await propose({
    type: 'restoration-put',
    restoration: { ...old, role: 'real', clusterId },
  });
  return outcome.ok ? succeed(undefined) : unavailable(outcome.error);
}

/** The warning about paused backups says the same, and silence is harmless without monitors. */
export function silenceWarning(
  stateStore: Origin & Pick<StateStore, 'webhooks' | 'triggers' | 'eventSources'>,
  clusterId: string | null,
): string | null {
  if (isRehearsal(stateStore)) return REHEARSAL;
  const hasTriggers = stateStore.triggers.all().length > 0 || !stateStore.eventSources.isEmpty;
  if (hasTriggers && holdsTriggers(stateStore)) return HELD;
  const plan = stateStore.backupPlan;
  if (!isSilent(stateStore, clusterId) || (plan?.cron && isPaused(plan, clusterId))) return null;
  return stateStore.webhooks.forNotifications().length > 0 ? SILENT : null;
}

interface Work extends Pick<StateStore, 'restoration' | 'tasks'> {
  readonly tenants: Pick<StateStore['tenants'], 'hasNetworkRules'>;
  readonly routeSets: Pick<StateStore['routeSets'], 'all'>;
}

interface Need {
  readonly flag: string;
  /** A node that has one of these meets the need. The first is the one that the original had. */
  readonly options: readonly [RecordedOption, ...RecordedOption[]];
  /** Tells which functions have the need. It is absent for that of all URLs. */
  readonly isOf?: (task: Task, work: Work) => boolean;
}

const needsHostNetwork = (task: Task, { tenants }: Work): boolean =>
  task.settings?.network === true && !tenants.hasNetworkRules(task);

const NEEDS: readonly Need[] = [
  { flag: '--https', options: ['https'] },
  { flag: '--function-urls', options: ['functionUrls', 'https'] },
  { flag: '--function-domain', options: ['functionDomain'] },
  {
    flag: '--allow-network',
    options: ['allowNetwork', 'sandboxNetwork'],
    isOf: needsHostNetwork,
  },
  {
    flag: '--sandbox-network',
    options: ['sandboxNetwork'],
    isOf: (task, work) => task.settings?.network === undefined || needsHostNetwork(task, work),
  },
];

/** Names what has not been deployed since the backup, and has the need. A later deploy shows the owner's intent. */
function dependentsOf({ isOf }: Need, work: Work, { takenAtMs }: Restoration): string[] {
  const newest = new Map(work.tasks().map((task) => [functionKey(task), task]));
  const functions = [...newest.values()].filter(
    (task) => task.createdAtMs <= takenAtMs && (isOf?.(task, work) ?? task.settings?.url !== undefined),
  );
  const routes = isOf ? [] : work.routeSets.all().filter(({ updatedAtMs }) => updatedAtMs <= takenAtMs);
  return [...functions, ...routes].map((each) => labelOf({ tenant: tenantOf(each), name: each.name }));
}

/** Names the options that the original's nodes had, that no node has, and without which restored functions fail. */
export function optionsWarning(
  work: Work,
  nodes: readonly Pick<CapacityNotice, 'nodeOptions'>[],
): string | null {
  const { restoration } = work;
  if (restoration === null) return null;
  const lacks = NEEDS.flatMap((need) => {
    const value = restoration.nodeOptions[need.options[0]];
    const isMet = nodes.some(({ nodeOptions }) =>
      need.options.some((key) => nodeOptions?.[key] !== undefined),
    );
    const names = value === undefined || isMet ? [] : dependentsOf(need, work, restoration);
    const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : '';
    return names.length === 0
      ? []
      : `${need.flag} ${value} (for ${names.slice(0, MAX_NAMED).join(', ')}${more})`;
  });
  return lacks.length === 0
    ? null
    : `restored functions lack options that the original's nodes had: start a node with ${lacks.join(' and ')}, or deploy them again to do without`;
}
