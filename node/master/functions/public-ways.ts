/**
 * Finds the versions that a command would let anonymous visitors reach, and by which way. It follows the rules of
 * ../../api/rest/control/hosts.ts, except that a URL counts even if something else has taken its host name. Pure.
 */
import { type Alias, referenceOf, urlAccessOf } from '../../../protocols/schema/alias.ts';
import type { Command } from '../../../protocols/schema/command.ts';
import { formatTarget } from '../../../protocols/schema/domain.ts';
import {
  urlAccessOf as configuredAccessOf,
  isUnpublished,
  type LambdaResource,
} from '../../../protocols/schema/lambda.ts';
import { type RouteSet, routeKeyOf } from '../../../protocols/schema/route-set.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';

export type AccessState = Pick<
  StateStore,
  'task' | 'versionsOf' | 'aliases' | 'lambdaResources' | 'routeSets'
>;

/** What a command does to the ways into a tenant's functions. */
export interface AccessChange {
  readonly tenant: string;
  /** The versions that become the newest of their functions. */
  readonly versions?: readonly Task[];
  readonly deleted?: Task;
  readonly aliases?: readonly Alias[];
  /** The route sets that are replaced, by name. Null removes one. */
  readonly routeSets?: ReadonlyMap<string, RouteSet | null>;
  readonly resource?: LambdaResource;
  /** The target of a domain, as `formatTarget` writes it. */
  readonly domainTarget?: string;
}

export interface PublicWay {
  /** A noun phrase, such as `the URL of shop@live`. */
  readonly title: string;
  /** What a domain would name to serve this way. */
  readonly target: string;
  readonly task: Task;
}

/** Returns null for a command that can open nothing. */
export function accessChangeOf(command: Command, state: Pick<AccessState, 'task'>): AccessChange | null {
  switch (command.type) {
    case 'task-create':
      return command.task.staged ? null : { tenant: tenantOf(command.task), versions: [command.task] };
    case 'task-delete': {
      const deleted = state.task(command.taskId);
      return deleted === undefined || deleted.staged ? null : { tenant: tenantOf(deleted), deleted };
    }
    case 'alias-put':
      return { tenant: command.alias.tenant, aliases: [command.alias] };
    case 'routes-put': {
      const { routeSet } = command;
      return { tenant: routeSet.tenant, routeSets: new Map([[routeSet.name, routeSet]]) };
    }
    case 'project-put': {
      const { project, tasks: versions, aliases, routeSet } = command;
      return { tenant: project.tenant, versions, aliases, routeSets: new Map([[project.name, routeSet]]) };
    }
    case 'lambda-resource-put':
      return { tenant: command.resource.tenant, resource: command.resource };
    case 'domain-put':
      return { tenant: command.domain.tenant, domainTarget: formatTarget(command.domain.target) };
    default:
      return null;
  }
}

/**
 * Returns the ways that the change opens. A way that already leads to a version is not among them, so that a site which
 * is up does not block other changes. A version that is deployed again counts as new, and so does a domain's target.
 */
export function openedBy(change: AccessChange, state: AccessState): PublicWay[] {
  const { tenant, versions = [], domainTarget } = change;
  const names = functionsOf(change, state);
  const keyOf = ({ title, task }: PublicWay): string => `${task.id} ${title}`;
  const before = new Set(waysInto(names, { tenant }, state).map(keyOf));
  return waysInto(names, change, state).filter(
    (way) =>
      !before.has(keyOf(way)) || way.target === domainTarget || versions.some(({ id }) => id === way.task.id),
  );
}

/** Returns the names that NAME, NAME@VERSION or NAME@ALIAS may refer to. A function's own name can contain "@". */
const namesIn = (reference: string): string[] => [reference, reference.replace(/@[^@]*$/, '')];

/** The functions whose ways the change can affect. */
function functionsOf(change: AccessChange, state: AccessState): ReadonlySet<string> {
  const { tenant, versions = [], deleted, aliases = [], routeSets, resource, domainTarget } = change;
  const served = routeSetsOf({ tenant }, state).filter((set) => targetOf(set) === domainTarget);
  const routes = [...(routeSets?.values() ?? []), ...served].flatMap((set) => set?.routes ?? []);
  return new Set([
    ...[...versions, deleted].flatMap((task) => task?.name ?? []),
    ...[...aliases, resource].flatMap((each) => each?.functionName ?? []),
    ...[...routes.map(({ functionName }) => functionName), domainTarget ?? []].flat().flatMap(namesIn),
  ]);
}

const targetOf = ({ name }: RouteSet): string => formatTarget({ type: 'routes', name });

const routeSetsOf = ({ tenant, routeSets }: AccessChange, state: AccessState): RouteSet[] => [
  ...state.routeSets.all().filter((set) => set.tenant === tenant && !routeSets?.has(set.name)),
  ...[...(routeSets?.values() ?? [])].filter((set) => set !== null),
];

/** The public ways into these functions after the change. */
function waysInto(names: ReadonlySet<string>, change: AccessChange, state: AccessState): PublicWay[] {
  const reached = new Map<string, readonly Task[]>();
  // A function named "a@b" and the alias b of a share a reference, so both count.
  const reach = (reference: string, task: Task | undefined): void =>
    void (task && reached.set(reference, [...(reached.get(reference) ?? []), task]));
  const urls: PublicWay[] = [];
  for (const name of names) {
    const versions = versionsAfter(name, change, state);
    const newest = versions.at(-1);
    if (newest === undefined) continue;
    const addUrl = (target: string, reference = target): void => {
      for (const task of reached.get(reference) ?? [])
        urls.push({ title: `the URL of ${target}`, target, task });
    };
    reach(name, newest);
    for (const task of versions) reach(`${name}@${task.version}`, task);
    const byId = new Map(versions.map((task) => [task.id, task]));
    for (const alias of aliasesAfter(name, change, state)) {
      const main = byId.get(alias.taskId ?? newest.id);
      reach(referenceOf(alias), main);
      if (alias.canary?.weight) reach(referenceOf(alias), byId.get(alias.canary.taskId));
      if (urlAccessOf(alias, main) === 'public') addUrl(referenceOf(alias));
    }
    const { url, urlAlias } = newest.settings ?? {};
    if (url === 'public') addUrl(name, urlAlias === undefined ? name : `${name}@${urlAlias}`);
    const key = { tenant: change.tenant, functionName: name, alias: null };
    const resource = change.resource?.alias === null ? change.resource : state.lambdaResources.get(key);
    if (url !== 'token' && configuredAccessOf(resource) === 'public') addUrl(name);
  }
  const routes = routeSetsOf(change, state).flatMap((set) =>
    set.routes.flatMap((route) =>
      ((route.access === 'public' && reached.get(route.functionName)) || []).map((task) => ({
        title: `the route ${routeKeyOf(route)} of ${set.name}`,
        target: targetOf(set),
        task,
      })),
    ),
  );
  return [...urls, ...routes];
}

/** Oldest first, and with their numbers. */
function versionsAfter(name: string, change: AccessChange, state: AccessState): readonly Task[] {
  const stored = state.versionsOf(name, change.tenant).filter(({ id }) => id !== change.deleted?.id);
  const newest = stored.at(-1);
  const added = change.versions?.find((task) => task.name === name);
  if (added === undefined || added.id === newest?.id) return stored;
  // A version from Lambda's API may take over the number of an unpublished one.
  const heir =
    newest && isUnpublished(newest) && added.lambda?.state ? { ...added, version: newest.version } : [];
  return [stored, heir, { ...added, version: (newest?.version ?? 0) + 1 }].flat();
}

function aliasesAfter(name: string, change: AccessChange, state: AccessState): Alias[] {
  const { tenant, aliases = [], resource } = change;
  const changed = aliases.filter(({ functionName }) => functionName === name);
  // The state machine copies the access of an alias's Lambda URL into the alias.
  const opened = resource && configuredAccessOf(resource) === 'public' ? resource.alias : null;
  const kept = state.aliases
    .ofFunction(name, tenant)
    .filter((alias) => !changed.some((each) => each.name === alias.name))
    .map((alias): Alias => (alias.name === opened ? { ...alias, url: 'public' } : alias));
  return [...kept, ...changed];
}
