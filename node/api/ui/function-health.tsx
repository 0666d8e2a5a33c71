/** The health of functions, as `fsched function list` reports it. */
import type { FunctionList } from '../../../client/index.ts';
import { bodyOf, fsched } from './api.ts';
import { newestVersions, ownTenant } from './function-names.ts';
import {
  type FunctionRow,
  functionRows,
  type Headline,
  type Status,
  tabOfProblem,
} from './function-status.ts';
import { pathOfTab } from './function-tabs.ts';
import { type State, StateMark } from './marks.tsx';
import { plainText } from './plain-text.ts';
import { addressOf } from './route.ts';
import { link, tasks } from './state.ts';
import { POLL_MS, useApi } from './use-api.ts';

const PAGE_SIZE = 1_000;
/** Without a deadline, a node that hangs would leave its last report on the screen. */
const DEADLINE_MS = 20_000;

async function loadHealth(gone: AbortSignal) {
  const signal = AbortSignal.any([gone, AbortSignal.timeout(DEADLINE_MS)]);
  const pages: FunctionList[] = [];
  do {
    const query = { limit: PAGE_SIZE, cursor: pages.at(-1)?.next ?? undefined };
    pages.push(await bodyOf(fsched.GET('/functions', { params: { query }, signal })));
  } while (pages.at(-1)?.next);
  const functions = pages.flatMap((page) => page.functions);
  const unreachable = [...new Set(pages.flatMap((page) => page.unreachable))];
  return { data: { functions, unreachable }, response: new Response() };
}

/** Loads the status of every function that the caller may see. */
export function useFunctionRows() {
  const versionIds = tasks.value.map(({ task_id: id }) => id).join();
  // The master asks every node for its calls and problems, so this polls less often than the rest.
  const health = useApi(loadHealth, [versionIds], 2 * POLL_MS);
  const failed = useApi((signal) => fsched.GET('/deployments/failed', { signal }), [versionIds], POLL_MS);
  const failures = failed.value?.failed_deployments ?? [];
  const refusal = health.code === 'NO_MASTER' ? 'The cluster has no master.' : (health.error ?? failed.error);
  const error = link.value.state === 'lost' ? link.value.message : refusal;
  const report = { value: failed.value && health.value, error };
  return { rows: functionRows(newestVersions.value, report, failures), report, failures };
}

export const addressOfRow = ({ key, tenant, name, taskId }: FunctionRow): string =>
  taskId === null
    ? addressOf('failed', key)
    : addressOf('functions', tenant === ownTenant.value ? name : taskId);

const MARKS: Readonly<Record<Status | Headline['state'], State>> = {
  failing: 'failed',
  degraded: 'failed',
  'deploy failed': 'failed',
  unwell: 'failed',
  unknown: 'lost',
  healthy: 'succeeded',
  well: 'succeeded',
  idle: 'queued',
  empty: 'queued',
  loading: 'queued',
};

export const StatusWord = ({
  of,
  text = of,
}: {
  readonly of: keyof typeof MARKS;
  readonly text?: string;
}) => (
  <span class={MARKS[of] === 'failed' ? 'state-word bad' : 'state-word'}>
    <StateMark state={MARKS[of]} />
    {text}
  </span>
);

export interface FunctionHealth {
  readonly row: FunctionRow | undefined;
  /** Why the health cannot be read. */
  readonly error: string | null;
}

/** The status on a function's page. It covers all versions, whichever version the page shows. */
export function Verdict({ row, error, reference }: FunctionHealth & { readonly reference: string }) {
  const { status = 'unknown', problems = [] } = row ?? {};
  return (
    <section class="health" aria-label="Health">
      <strong>
        <StatusWord of={status} />
      </strong>
      {status === 'idle' && <span class="soft">no recent calls or runs, and no workers</span>}
      {error !== null && <span class="soft">{error}</span>}
      {problems.map((problem, at) => (
        <a key={problem} href={addressOf(...pathOfTab(reference, tabOfProblem(row?.codes?.[at])))}>
          {plainText(problem)}
        </a>
      ))}
    </section>
  );
}
