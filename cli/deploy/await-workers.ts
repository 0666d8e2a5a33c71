/** Follows the replacement of background workers after a version has gone live. */
import { setTimeout as delay } from 'node:timers/promises';
import type { Deployment, FunctionLog, ProcessTypeStatus } from '../../client/index.ts';
import { describeWorkers, isWorkerCrash } from '../../node/api/health/workers.ts';
import { type ApiClient, ApiFailure } from '../api-client.ts';
import { type ApiFlags, durationMs } from '../api-command.ts';
import { CliError, EXIT, messageOf } from '../exit-codes.ts';
import { showProgress } from '../output.ts';
import { throughElections } from '../upload.ts';
import { reportFor } from './await-deployment.ts';

export const REQUIRE_WORKERS = [
  '--require-workers',
  'exit with 1 unless all background workers start and stay up',
] as const;

const POLL_MS = 500;
/** Without `--require-workers`, a longer replacement continues unwatched. */
const PATIENCE_MS = 120_000;
const OUTPUT_LINES = 20;

export interface WorkerFlags extends ApiFlags {
  readonly verify?: boolean;
  readonly requireWorkers?: true;
}

type Version = Pick<Deployment, 'name' | 'version' | 'task_id' | 'settings'>;

/** Prints and returns a warning for each process type that is not ready. Such a warning sets the exit code on request. */
export async function awaitWorkers(
  client: ApiClient,
  versions: readonly Version[],
  flags: WorkerFlags,
): Promise<string[]> {
  const { requireWorkers, verify, timeout } = flags;
  if (verify === false && !requireWorkers) return [];
  const limitMs = timeout === undefined ? Number.POSITIVE_INFINITY : durationMs('--timeout', timeout);
  const untilMs = performance.now() + (requireWorkers ? limitMs : Math.min(limitMs, PATIENCE_MS));
  const report = reportFor(flags);
  const warnings: string[] = [];
  for (const version of versions.filter(({ settings }) =>
    Object.values(settings?.scale ?? {}).some(Boolean),
  )) {
    try {
      const statuses = await settled(client, version, untilMs).finally(
        showProgress(() => 'starting workers'),
      );
      for (const status of statuses)
        if (status.state === 'ready') report(`${status.type} of ${version.name}: ${describeWorkers(status)}`);
        else warnings.push(await explain(client, version, status));
    } catch (error) {
      // The version is live, so only a request for the check may turn its failure into that of the command.
      const isOlder =
        error instanceof ApiFailure && (error.code === 'NOT_FOUND' || error.code === 'CONFLICT');
      if (requireWorkers || !isOlder)
        warnings.push(`the workers of ${version.name} were not checked: ${messageOf(error)}`);
    }
  }
  for (const warning of warnings) report(requireWorkers ? warning : `warning: ${warning}`);
  if (requireWorkers && warnings.length > 0) process.exitCode = EXIT.FAILED;
  return warnings;
}

async function settled(
  client: ApiClient,
  { name, task_id }: Version,
  untilMs: number,
): Promise<readonly ProcessTypeStatus[]> {
  for (;;) {
    const { process_types: all } = await throughElections(() =>
      client.get('/process-types', { query: { function_name: name } }),
    );
    if (all[0]?.task_id !== task_id) throw new CliError(EXIT.FAILED, 'this version was replaced or deleted');
    if (all.every(({ state }) => state !== 'starting') || performance.now() >= untilMs) return all;
    await delay(POLL_MS);
  }
}

async function explain(
  client: ApiClient,
  { name, version }: Version,
  status: ProcessTypeStatus,
): Promise<string> {
  const { type, state, reason } = status;
  const facts = `${type} of ${name}@${version}: ${describeWorkers(status)}${reason === null ? '' : `; ${reason}`}`;
  if (state === 'blocked') return facts;
  if (state === 'starting') return `${facts}; the replacement continues, and "fsched status" shows it`;
  // The failing worker may belong to an earlier version that executes the same. Healthy ones may fill the log, though.
  const outputOf = (reference: string): Promise<string[]> =>
    client.get('/functions/{name}/logs', { path: { name: reference }, query: { request_id: type } }).then(
      ({ entries }) => lastOutput(entries, type),
      () => [],
    );
  const own = await outputOf(`${name}@${version}`);
  const output = own.length > 0 ? own : await outputOf(name);
  const remedy = version > 1 ? `deploy a fix, or run "fsched rollback ${name} VERSION"` : 'deploy a fix';
  return [`${facts}; ${remedy}`, ...output].join('\n');
}

/** Returns the last lines of the process that crashed last. */
function lastOutput(entries: FunctionLog['entries'], type: string): string[] {
  const own = entries.filter((each) => each.request_id === type);
  const crash = own.findLast(isWorkerCrash);
  if (crash === undefined) return [];
  const before = own
    .slice(0, own.indexOf(crash))
    .filter(({ node, version }) => node === crash.node && version === crash.version);
  const endsAt = before.findLastIndex((each) => !isWorkerCrash(each)) + 1;
  const output = before.slice(before.slice(0, endsAt).findLastIndex(isWorkerCrash) + 1, endsAt);
  return output.flatMap(({ text }) => text.trimEnd().split('\n')).slice(-OUTPUT_LINES);
}
