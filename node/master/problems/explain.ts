/** Completes a problem for a message that leaves the cluster: it adds the logged exception, and hides secrets. */
import { MAX_FAILURE_LENGTH } from '../../../protocols/schema/call-outcomes.ts';
import type { LogEntry } from '../../../protocols/schema/function-activity.ts';
import type { Problem } from '../../../protocols/schema/problem.ts';
import type { ProblemCode } from '../../../protocols/schema/problem-codes.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { shortened } from '../../../protocols/schema/text.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { SecretService } from '../access/secret-service.ts';
import { secretsHider } from '../functions/probe-report.ts';
import { type FunctionState, servingIds } from './calls.ts';

export interface ExplainDependencies {
  readonly stateStore: FunctionState & Pick<StateStore, 'versionsOf' | 'run'>;
  readonly secretService: Pick<SecretService, 'open'>;
  /** Returns the newest entries of the function's log on all nodes, in their order. */
  readonly readLog: (task: Task, sinceMs: number) => Promise<readonly Pick<LogEntry, 'stream' | 'text'>[]>;
  readonly readStderr: (run: Run) => Promise<string>;
  readonly clock: Pick<Clock, 'nowMs'>;
}

/** These concern processes that may write their exception only to the log. */
const LOGGED: readonly ProblemCode[] = ['calls-failing', 'crash-loop', 'workers-short'];
/** An older exception may have nothing to do with the problem. */
export const RECENT_MS = 120_000;
/** The secrets of this many versions are hidden, besides those of the versions that serve. */
const RECENT_VERSIONS = 16;
const SEARCHED_CHARACTERS = 64 * 1024;
/** The line of a stack trace that names the exception, as most languages write it. */
const EXCEPTION =
  /(?:Error|Exception)(?::| \[)|\w(?:Error|Exception)\)?$|^(?:panic|Error|[\w.]+\.errors?\.\w+):|Fatal error:|\bFATAL\b/;

/** Returns the line that best says why a program failed. @param hasEnded whether any last line will do */
export function causeIn(output: string, hasEnded: boolean): string {
  const lines = output.split(/[\r\n]+/).filter((line) => line.trim() !== '');
  return (lines.findLast((line) => EXCEPTION.test(line)) ?? (hasEnded ? lines.at(-1) : ''))?.trim() ?? '';
}

export async function explain(problem: Problem, deps: ExplainDependencies): Promise<Problem> {
  const { code, subject, functionName, runId, details } = problem;
  if (functionName === undefined || subject.tenant === null) return problem;
  const { stateStore, secretService } = deps;
  const versions = stateStore.versionsOf(functionName, subject.tenant);
  const newest = versions.at(-1);
  if (newest === undefined) return problem;
  const serving = servingIds(stateStore, { tenant: subject.tenant, name: functionName });
  const opened = versions
    .filter(({ id }, at) => serving.includes(id) || at >= versions.length - RECENT_VERSIONS)
    .map(({ id, secrets }) => secretService.open(`task ${id}`, secrets));
  if (opened.some(({ ok }) => !ok))
    return { ...problem, details: `${code}; its cause is left out, because it could quote a secret` };
  const secrets = opened.flatMap((each) => (each.ok ? each.value : []));
  const hide = secretsHider(secrets);
  const run = runId === undefined ? undefined : stateStore.run(runId);
  const readLog = async (): Promise<string> =>
    (await deps.readLog(newest, deps.clock.nowMs() - RECENT_MS))
      .flatMap(({ stream, text }) => (stream === 'stderr' ? text : []))
      .join('');
  // Output that cannot be read must not hold the message back.
  const output =
    (await (run ? deps.readStderr(run) : LOGGED.includes(code) ? readLog() : null)?.catch(() => '')) ?? '';
  // Shortening may have cut a secret in two.
  const safe = hide(secrets.length > 0 ? details.replace(/[^\s…]*…[^\s…]*/g, '…') : details);
  const cause = causeIn(hide(output.slice(-SEARCHED_CHARACTERS)), code !== 'calls-failing');
  const more = safe.includes(cause) ? '' : `; it wrote: ${shortened(cause, MAX_FAILURE_LENGTH)}`;
  return { ...problem, details: safe + more };
}
