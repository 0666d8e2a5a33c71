/** Resolves user input (a name, or an id by the rule in `ids.ts`) to a task, run or member. */

import type { Paths, Run, RunDetail, RunList, Task, TaskList, Worker } from '../client/index.ts';
import { parseAlias } from '../protocols/schema/alias.ts';
import { MAX_NAME_BYTES } from '../protocols/schema/fields.ts';
import { DEFAULT_TENANT, tenantOf } from '../protocols/schema/tenant.ts';
import { type ApiClient, ifFound } from './api-client.ts';
import { CliError, EXIT } from './exit-codes.ts';
import {
  FULL_ID,
  isTooShort,
  looksLikeId,
  matchesId,
  notFound,
  type Purpose,
  pickById,
  refuseEmpty,
  type WantedId,
} from './ids.ts';

/** Returns a function that maps node ids to names. An unknown node is shown by the end of its id. */
export async function nodeNames(client: ApiClient): Promise<(id: string) => string> {
  const cluster = await client.get('/cluster').catch(() => null);
  const names = new Map((cluster?.members ?? []).map(({ id, name }) => [id, name]));
  return (id) => names.get(id) ?? `…${id.slice(-8)}`;
}

/** The API's maximum page size. */
const MAX_PAGE_SIZE = 1000;

/** Finds a member by name or peer id. */
export function pickMember<T extends Pick<Worker, 'id' | 'name'>>(
  members: readonly T[],
  text: string,
  purpose: Purpose,
): T {
  const wanted: WantedId = { kind: 'node', text, purpose };
  const advice = '"fsched node list" lists the nodes, and "fsched peers" their ids';
  const named = members.filter(({ id, name }) => id === text || name === text);
  if (named.length > 1)
    throw new CliError(
      EXIT.USAGE,
      `${named.length} nodes match ${JSON.stringify(text)}: use the peer id; ${advice}`,
    );
  const member = named[0] ?? pickById(wanted, members, ({ id }) => id);
  if (member === null) throw notFound(wanted, advice);
  return member;
}

/** The tenant in which the server resolves this client's names. */
export async function ownTenant(client: ApiClient): Promise<string> {
  return client.tenant ?? (await client.get('/whoami')).tenant ?? DEFAULT_TENANT;
}

/**
 * Whether a name can be used in a URL path. URLs drop the segments `.` and `..`, and a long name with a version can
 * exceed the route's length limit.
 */
const fitsInPath = (name: string): boolean => name !== '.' && name !== '..' && name.length <= MAX_NAME_BYTES;

/**
 * Finds a task by id, NAME, NAME@VERSION, NAME@ALIAS or a part of its id, in that order. Only a full id can select
 * another tenant's task, because a prefix such as `add` is indistinguishable from a name. A change refuses a word that is
 * the name of one task and the id of another.
 */
export async function findTask(client: ApiClient, text: string, purpose: Purpose): Promise<Task> {
  const wanted: WantedId = { kind: 'task', text, purpose };
  refuseEmpty(wanted);
  const byId = FULL_ID.test(text)
    ? await ifFound(client.get('/tasks/{task_id}', { path: { task_id: text } }))
    : null;
  if (byId !== null && purpose === 'read') return byId;
  const byName = fitsInPath(text)
    ? await ifFound(client.get('/functions/{name}', { path: { name: text } }))
    : null;
  if (byId !== null) return unlessAmbiguous(text, byId, byName);
  const mayBeId = purpose === 'change' && looksLikeId(text) && !isTooShort(wanted);
  if (byName !== null && !mayBeId) return byName;
  const [{ tasks }, tenant] = await Promise.all([firstTasks(client), ownTenant(client)]);
  const own = tasks.filter((task) => tenantOf(task) === tenant);
  const pick = (): Task | null => pickById(wanted, own, ({ task_id: id }) => id);
  if (byName !== null) return unlessAmbiguous(text, pick() ?? byName, byName);
  const task =
    tasks.find(({ task_id: id }) => id === text) ??
    (fitsInPath(text) ? undefined : matchName(own, text)) ??
    pick();
  if (task !== null) return task;
  const alias = parseAlias(text);
  if (alias && own.some(({ name }) => name === alias.functionName))
    throw new CliError(EXIT.NOT_FOUND, `there is no alias ${text}: "fsched alias list" lists them`);
  const others = tasks.filter((each) => tenantOf(each) !== tenant);
  const elsewhere = matchName(others, text) ?? others.find(({ task_id: id }) => matchesId(wanted, id));
  if (elsewhere !== undefined)
    throw new CliError(
      EXIT.NOT_FOUND,
      `there is no function or task ${JSON.stringify(text)} in tenant ${tenant}: to use the one in tenant ${tenantOf(elsewhere)}, give --tenant ${tenantOf(elsewhere)}`,
    );
  throw notFound(
    // The length of an id is no news for a word that can only be a name.
    looksLikeId(text) ? wanted : { ...wanted, purpose: 'read' },
    '"fsched function list" lists the functions, and "fsched task list" their versions',
    'function or task',
  );
}

function unlessAmbiguous(text: string, byId: Task, byName: Task | null): Task {
  if (byName === null || byName.task_id === byId.task_id) return byId;
  throw new CliError(
    EXIT.USAGE,
    `${JSON.stringify(text)} is the name of a function, and the id of ${byId.name}@${byId.version} in tenant ${tenantOf(byId)}: give NAME@VERSION`,
  );
}

/** Finds a task by NAME or NAME@VERSION. `tasks` must be sorted newest first. */
const matchName = (tasks: readonly Task[], wanted: string): Task | undefined =>
  tasks.find(({ name }) => name === wanted) ??
  tasks.find(({ name, version }) => `${name}@${version}` === wanted);

/** Finds a run by its id, or a recent run by a part of its id. */
export async function findRun(client: ApiClient, text: string, purpose: Purpose): Promise<RunDetail> {
  const wanted: WantedId = { kind: 'run', text, purpose };
  refuseEmpty(wanted);
  try {
    return await client.get('/runs/{run_id}', { path: { run_id: text } });
  } catch (error) {
    if (!(error instanceof CliError) || error.exitCode !== EXIT.NOT_FOUND) throw error;
    if (isTooShort(wanted)) throw notFound(wanted, '"fsched runs" lists them');
    const run = pickById(wanted, await listRuns(client), ({ run_id: id }) => id);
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
  for (let cursor: string | undefined; ;) {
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
