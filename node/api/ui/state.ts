/** The page's state, as signals. A component that reads a signal is rendered again when that signal changes. */
import { computed, signal } from '@preact/signals';
import type { Caller, Cluster, Event, Run, Task, Tenant } from '../../../client/index.ts';

/** The signed-in caller. Null if a token is needed, and undefined until that is known. */
export const caller = signal<Caller | null | undefined>(undefined);

export const cluster = signal<Cluster | null>(null);
/** The recent runs, newest first. */
export const runs = signal<readonly Run[]>([]);
export const totalRuns = signal(0);
export const tasks = signal<readonly Task[]>([]);
export const tenants = signal<readonly Tenant[]>([]);
/** The recent cluster events, newest first. */
export const events = signal<readonly Event[]>([]);

/** `old`: there is no master, and the node serves its local state. `lost`: the node does not respond. */
export type Link =
  | { readonly state: 'connecting' | 'live' }
  | { readonly state: 'old'; readonly ageSeconds: number }
  | { readonly state: 'lost'; readonly message: string };
export const link = signal<Link>({ state: 'connecting' });

/** The cluster's time in milliseconds since the epoch. It stops while the page is paused. */
export const now = signal(Date.now());
export const isPaused = signal(false);
export function togglePause(): void {
  isPaused.value = !isPaused.value;
}

/** The run under the pointer, which is highlighted wherever it is drawn. */
export const pointedRun = signal<string | null>(null);

const SCOPES = ['read', 'submit', 'deploy', 'operate', 'admin'];
const may = (scope: string) =>
  computed(() => SCOPES.indexOf(caller.value?.scope ?? '') >= SCOPES.indexOf(scope));
export const maySubmit = may('submit');
/** Whether the caller may change its tenant's resources, such as aliases. */
export const mayManage = may('operate');
/** A caller that is restricted to a tenant cannot operate nodes. */
export const mayOperate = computed(() => mayManage.value && caller.value?.tenant == null);
export const mayAdminister = computed(() => mayOperate.value && caller.value?.scope === 'admin');

const names = computed(
  () => new Map((cluster.value?.members ?? []).map((member) => [member.id as string, member.name as string])),
);
/** Returns a node's display name. A node that is no longer a member is shown by the last characters of its id. */
export const nodeName = (id: string): string => names.value.get(id) ?? `…${id.slice(-6)}`;

/** The loaded runs by id. */
export const runsById = computed(() => new Map(runs.value.map((run) => [run.run_id as string, run])));

const namesByRun = computed(
  () =>
    new Map(
      events.value.flatMap((event) => ('run_id' in event ? [[event.run_id, event.function_name]] : [])),
    ),
);
/**
 * Returns the name of a run's function. The fallbacks are needed because events mention a run before the run list
 * does, and another tenant's run appears only in the cache drawings.
 */
export const runName = (id: string): string =>
  runsById.value.get(id)?.function_name ??
  namesByRun.value.get(id) ??
  (caller.value?.tenant == null ? id : 'another tenant');

/**
 * The instances by id. A node reports an instance's cache ways in its list of runs, with the instance id as the run
 * id.
 */
export const instancesById = computed(
  () =>
    new Map(cluster.value?.members.flatMap(({ instances = [] }) => instances).map((each) => [each.id, each])),
);

/** The Invoke tab's event for each function. It lasts until sign-out, and is not stored, as it may be sensitive. */
export const drafts = new Map<string, string>();
