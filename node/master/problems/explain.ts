/** Prepares problems for messages that leave the cluster: it adds the logged exception, and hides secrets. */
import { setImmediate } from 'node:timers/promises';
import { MAX_FAILURE_LENGTH } from '../../../protocols/schema/call-outcomes.ts';
import type { LogEntry } from '../../../protocols/schema/function-activity.ts';
import type { Problem } from '../../../protocols/schema/problem.ts';
import type { ProblemCode } from '../../../protocols/schema/problem-codes.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import { MAX_SECRETS_BYTES, type Secret } from '../../../protocols/schema/secret.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { shortened } from '../../../protocols/schema/text.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { SecretTables } from '../../cluster/state/stored-secrets.ts';
import { hiderOf, LEFT_OUT, secretsOfRun } from '../access/run-secrets.ts';
import type { SecretService } from '../access/secret-service.ts';
import { hasRotatedSince, openUsed } from '../access/used-secrets.ts';

export interface ExplainDependencies {
  readonly stateStore: Pick<StateStore, 'task' | 'versionsOf' | 'run'> & SecretTables;
  readonly secretService: Pick<SecretService, 'open'>;
  /** Returns the newest entries of the function's log on all nodes, in their order. */
  readonly readLog: (
    task: Task,
    sinceMs: number,
  ) => Promise<readonly Pick<LogEntry, 'stream' | 'text' | 'version'>[]>;
  readonly readStderr: (run: Run) => Promise<string>;
  readonly clock: Pick<Clock, 'nowMs'>;
}

/** These concern processes that may write their exception only to the log. */
const LOGGED: readonly ProblemCode[] = ['calls-failing', 'crash-loop', 'workers-short'];
/** An older exception may have nothing to do with the problem. */
export const RECENT_MS = 120_000;
/** For this long, a problem's text or the log may quote the value that a stored secret had before. */
const ROTATED_MS = 10 * 60_000;
/** Bounds the search for secrets. The versions of a function mostly have the same ones, which count once. */
const MAX_SEARCHED_BYTES = 2 * MAX_SECRETS_BYTES;
const SEARCHED_CHARACTERS = 64 * 1024;
/** The line of a stack trace that names the exception, as most languages write it. */
const EXCEPTION =
  /(?:Error|Exception)(?::| \[)|\w(?:Error|Exception)\)?$|^(?:panic|Error|[\w.]+\.errors?\.\w+):|Fatal error:|\bFATAL\b/;

/** Returns the line that best says why a program failed. @param hasEnded whether any last line will do */
export function causeIn(output: string, hasEnded: boolean): string {
  const lines = output.split(/[\r\n]+/).filter((line) => line.trim() !== '');
  return (lines.findLast((line) => EXCEPTION.test(line)) ?? (hasEnded ? lines.at(-1) : ''))?.trim() ?? '';
}

/** Callers can name any version, and a program can quote an earlier secret that it has stored. */
async function secretsOfVersions(
  versions: readonly Task[],
  deps: ExplainDependencies,
): Promise<Secret[] | null> {
  const distinct = new Map<string, Secret>();
  let bytes = 0;
  for (const task of versions) {
    const own = deps.secretService.open(`task ${task.id}`, task.secrets);
    const used = openUsed(task, deps);
    if (!own.ok || !used.ok) return null;
    const secrets = [...own.value, ...used.value];
    for (const secret of secrets) {
      const key = Buffer.from(secret.value).toString('latin1');
      if (!distinct.has(key)) bytes += key.length;
      distinct.set(key, secret);
    }
    if (bytes > MAX_SEARCHED_BYTES) return null;
    if (secrets.length > 0) await setImmediate();
  }
  return [...distinct.values()];
}

export async function explain(problem: Problem, deps: ExplainDependencies): Promise<Problem> {
  const { code, subject, functionName, runId, details } = problem;
  // It ends with the error of some tenant's function, in parentheses. "fsched status" shows that.
  if (code === 'node-ejected') return { ...problem, details: details.replace(/ \(.*/s, '') };
  if (functionName === undefined || subject.tenant === null) return problem;
  const { stateStore } = deps;
  const leftOut = { ...problem, details: `${code}; ${LEFT_OUT}` };
  const versions = stateStore.versionsOf(functionName, subject.tenant);
  const newest = versions.at(-1);
  if (newest === undefined) return runId !== undefined || LOGGED.includes(code) ? leftOut : problem;
  const run = runId === undefined ? undefined : stateStore.run(runId);
  const ofRun = runId === undefined ? [] : run && secretsOfRun(run, deps);
  const ofVersions = await secretsOfVersions(versions, deps);
  const isRotated = versions.some((each) =>
    hasRotatedSince(stateStore, each, deps.clock.nowMs() - ROTATED_MS),
  );
  if (!ofRun || !ofVersions || isRotated) return leftOut;
  const hide = hiderOf([...ofRun, ...ofVersions]);
  // The secrets of a deleted version are gone, but its output is not.
  const known = new Set(versions.map(({ version }) => version));
  const readLog = async (): Promise<string> =>
    (await deps.readLog(newest, deps.clock.nowMs() - RECENT_MS))
      .flatMap(({ stream, text, version }) => (stream === 'stderr' && known.has(version) ? text : []))
      .join('');
  // Output that cannot be read must not hold the message back.
  const output =
    (await (run ? deps.readStderr(run) : LOGGED.includes(code) ? readLog() : null)?.catch(() => '')) ?? '';
  const safe = hide(details);
  const cause = causeIn(hide(output.slice(-SEARCHED_CHARACTERS)), code !== 'calls-failing');
  const more = safe.includes(cause) ? '' : `; it wrote: ${shortened(cause, MAX_FAILURE_LENGTH)}`;
  return { ...problem, details: safe + more };
}
