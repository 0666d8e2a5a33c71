/** Resolves user input (an id, an id prefix or a name) to a task, run or member. */

import type { Paths, Run, RunDetail, RunList, Task, TaskList, Worker } from '../client/index.ts';
import { parseAlias } from '../protocols/schema/alias.ts';
import { MAX_NAME_BYTES } from '../protocols/schema/fields.ts';
import { DEFAULT_TENANT, tenantOf } from '../protocols/schema/tenant.ts';
import type { ApiClient } from './api-client.ts';
import { CliError, EXIT } from './exit-codes.ts';

/** Returns a function that maps node ids to names. An unknown node is shown by the end of its id. */
export async function nodeNames(client: ApiClient): Promise<(id: string) => string> {
  const cluster = await client.get('/cluster').catch(() => null);
  const names = new Map((cluster?.members ?? []).map(({ id, name }) => [id, name]));
  return (id) => names.get(id) ?? `…${id.slice(-8)}`;
}

/** The API's maximum page size. */
const MAX_PAGE_SIZE = 1000;

/**
 * Rejects an empty id. As a prefix it matches every id, so an unset shell variable could select an object by accident.
 */
function refuseEmpty(what: string, wanted: string): void {
  if (wanted === '') throw new CliError(EXIT.USAGE, `the id is empty: specify one of the ${what}`);
}

/** Returns the only candidate, or null if there is none. Throws a usage error for several, or for an empty id. */
export function onlyOne<T>(
  what: string,
  wanted: string,
  candidates: readonly T[],
  advice = 'use a longer id prefix',
): T | null {
  refuseEmpty(what, wanted);
  if (candidates.length <= 1) return candidates[0] ?? null;
  throw new CliError(EXIT.USAGE, `${candidates.length} ${what} match ${JSON.stringify(wanted)}: ${advice}`);
}

/** Finds a member by name, peer id or peer id prefix. */
export function pickMember<T extends Pick<Worker, 'id' | 'name'>>(members: readonly T[], wanted: string): T {
  const named = members.filter(({ id, name }) => id === wanted || name === wanted);
  const fitting = named.length > 0 ? named : members.filter(({ id }) => id.startsWith(wanted));
  const member = onlyOne('nodes', wanted, fitting, 'use the peer id; "fsched node list" lists them');
  if (member !== null) return member;
  throw new CliError(
    EXIT.NOT_FOUND,
    `there is no node ${JSON.stringify(wanted)}: "fsched node list" lists them`,
  );
}

/** The tenant in which the server resolves this client's names. */
export async function ownTenant(client: ApiClient): Promise<string> {
  return client.tenant ?? (await client.get('/whoami')).tenant ?? DEFAULT_TENANT;
}

/** Awaits a task lookup. Returns `missing` for an unknown task, and `unsupported` if the server lacks the route. */
async function lookUp(request: Promise<Task>): Promise<Task | 'missing' | 'unsupported'> {
  try {
    return await request;
  } catch (error) {
    if (!(error instanceof CliError) || error.exitCode !== EXIT.NOT_FOUND) throw error;
    // Older releases use the same status and code for an unknown route as for an unknown object.
    return error.message.startsWith('there is nothing at ') ? 'unsupported' : 'missing';
  }
}

const lookUpName = (client: ApiClient, name: string): ReturnType<typeof lookUp> =>
  lookUp(client.get('/functions/{name}', { path: { name } }));

/** Whether names are scoped per tenant. False while the master or the contacted node runs an older release. */
export const hasTenantNames = async (client: ApiClient): Promise<boolean> =>
  (await lookUpName(client, '-')) !== 'unsupported';

/**
 * Throws if the master runs an older release. On the original API's routes, such a master ignores unknown fields and
 * reports success.
 */
export async function refuseOlderMaster(client: ApiClient, what: string): Promise<void> {
  if (!(await hasTenantNames(client)))
    throw new CliError(
      EXIT.REFUSED,
      `the cluster runs an older release that would ignore ${what}: upgrade it first`,
    );
}

const FULL_ID = /^[0-9a-f]{32}$/;

/**
 * Whether a name can be used in a URL path. URLs drop the segments `.` and `..`, and a long name with a version can
 * exceed the route's length limit.
 */
const fitsInPath = (name: string): boolean => name !== '.' && name !== '..' && name.length <= MAX_NAME_BYTES;

/**
 * Finds a task by id, NAME, NAME@VERSION, NAME@ALIAS or id prefix, in that order. Only a full id can select another
 * tenant's task, because a prefix such as `add` is indistinguishable from a name.
 */
export async function findTask(client: ApiClient, wanted: string): Promise<Task> {
  refuseEmpty('tasks', wanted);
  if (FULL_ID.test(wanted)) {
    const byId = await lookUp(client.get('/tasks/{task_id}', { path: { task_id: wanted } }));
    if (typeof byId !== 'string') return byId;
  }
  const byName = fitsInPath(wanted) ? await lookUpName(client, wanted) : 'unsupported';
  if (typeof byName !== 'string') return byName;
  const [{ tasks }, tenant] = await Promise.all([firstTasks(client), ownTenant(client)]);
  const own = tasks.filter((task) => tenantOf(task) === tenant);
  const task =
    tasks.find(({ task_id: id }) => id === wanted) ??
    (byName === 'unsupported' ? matchName(own, wanted) : undefined) ??
    onlyOne(
      'tasks',
      wanted,
      own.filter(({ task_id: id }) => id.startsWith(wanted)),
    );
  if (task !== null) return task;
  const alias = parseAlias(wanted);
  if (alias && own.some(({ name }) => name === alias.functionName))
    throw new CliError(EXIT.NOT_FOUND, `there is no alias ${wanted}: "fsched alias list" lists them`);
  const others = tasks.filter((each) => tenantOf(each) !== tenant);
  const elsewhere = matchName(others, wanted) ?? others.find(({ task_id: id }) => id.startsWith(wanted));
  const missing = `there is no function or task ${JSON.stringify(wanted)}`;
  throw new CliError(
    EXIT.NOT_FOUND,
    elsewhere
      ? `${missing} in tenant ${tenant}: to use the one in tenant ${tenantOf(elsewhere)}, give --tenant ${tenantOf(elsewhere)}`
      : `${missing}: "fsched function list" lists the functions, and "fsched task list" their versions`,
  );
}

/** Finds a task by NAME or NAME@VERSION. `tasks` must be sorted newest first. */
const matchName = (tasks: readonly Task[], wanted: string): Task | undefined =>
  tasks.find(({ name }) => name === wanted) ??
  tasks.find(({ name, version }) => `${name}@${version}` === wanted);

/** Finds a run by its id, or a recent run by an id prefix. */
export async function findRun(client: ApiClient, wanted: string): Promise<RunDetail> {
  refuseEmpty('runs', wanted);
  try {
    return await client.get('/runs/{run_id}', { path: { run_id: wanted } });
  } catch (error) {
    if (!(error instanceof CliError) || error.exitCode !== EXIT.NOT_FOUND) throw error;
    const runs = (await listRuns(client)).filter(({ run_id: id }) => id.startsWith(wanted));
    const run = onlyOne('runs', wanted, runs);
    if (run === null) throw error;
    return client.get('/runs/{run_id}', { path: { run_id: run.run_id } });
  }
}

export async function listRuns(client: ApiClient, taskId?: string): Promise<readonly Run[]> {
  return (await pageOfRuns(client, { task_id: taskId, limit: MAX_PAGE_SIZE })).runs;
}

type RunsWanted = NonNullable<Paths['/runs']['get']['parameters']['query']> & { readonly limit: number };

export const pageOfRuns = (client: ApiClient, { limit, ...filter }: RunsWanted): Promise<RunList> =>
  firstOf('runs', limit, (page) => client.get('/runs', { query: { ...filter, ...page } }));

/** Fetches up to `limit` tasks, newest first. */
export const firstTasks = (client: ApiClient, limit = Number.POSITIVE_INFINITY): Promise<TaskList> =>
  firstOf('tasks', limit, (page) => client.get('/tasks', { query: page }));

type Page<K extends string> = Pick<RunList, 'total' | 'next'> & Record<K, unknown[]>;

/** Fetches the first `limit` items of a list, following its pages. */
export async function firstOf<K extends string, P extends Page<K>>(
  key: K,
  limit: number,
  fetchPage: (page: { readonly limit: number; readonly cursor: string | undefined }) => Promise<P>,
): Promise<P> {
  const items: unknown[] = [];
  for (let cursor: string | undefined; ; ) {
    const page = await fetchPage({ limit: Math.min(limit - items.length, MAX_PAGE_SIZE), cursor });
    items.push(...page[key]);
    // Stop at an empty page even if it has a cursor, to avoid an endless loop.
    if (!page.next || page[key].length === 0 || items.length >= limit) return { ...page, [key]: items };
    cursor = page.next;
  }
}

/** The last line of a truncated list. */
export const truncationNote = (total: number, shown: number): readonly string[] =>
  total > shown ? [`… and ${total - shown} more: --limit ${total}`] : [];
