/** The third step of a deployment: loads a version's handler to decide whether the version may go live. */
import { stripVTControlCharacters } from 'node:util';
import { isServer } from '../../../protocols/schema/function.ts';
import { type Answer, fail, succeed, unprocessable } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { LoadOptions, LoadResult } from '../budgets/version-loader.ts';
import { DEPLOY_INTERRUPTED } from './deploy-interrupted.ts';
import type { Deployed } from './deploy-types.ts';

export type Verdict = Pick<Deployed, 'verification' | 'probe' | 'warnings'>;
type NotLoaded = Exclude<LoadResult, { type: 'loaded' }>;

export interface VerificationDependencies {
  readonly load: (taskId: string, options: LoadOptions) => Promise<LoadResult>;
  readonly stopped: AbortSignal;
}

/** Decides whether `task` may go live. `task` must be in the task table: either staged, or the same as `previous`. */
export async function verifyVersion(
  task: Task,
  previous: Task | undefined,
  { load, stopped: signal }: VerificationDependencies,
): Promise<Answer<Verdict>> {
  const replaced = previous?.id === task.id ? undefined : previous;
  const result = await load(task.id, { replaces: replaced?.id, signal });
  if (result.type === 'loaded') return succeed({ verification: 'loaded', warnings: [] });
  // Load the previous version too, to see whether it still works. Loading can depend on something external, such as a
  // database. A volume stays with the new version until that is discarded.
  const other =
    replaced?.deployment?.handler && !task.settings?.volumes ? await load(replaced.id, { signal }) : null;
  if (signal.aborted) return DEPLOY_INTERRUPTED;
  // A command that starts no server is a mistake in the deployment, even if no working version would be replaced.
  if (isServer(task) && result.type === 'failed')
    return fail({
      code: 'UNPROCESSABLE',
      message: `the server of ${task.name} did not start, so nothing was deployed (--no-verify skips this check): ${describe(result)}`,
      reason: 'START_FAILED',
      candidates: [],
      symptoms: { hasExited: result.error.type === 'Runtime.ExitError' },
    });
  const problem = `${task.name} ${result.type === 'failed' ? 'fails to load' : 'could not be loaded'}`;
  const breaksNothing = other?.type === 'failed' || (other?.type === 'no-node' && result.type === 'no-node');
  if (replaced === undefined || breaksNothing)
    return succeed({
      verification: result.type === 'failed' ? 'failed' : 'skipped',
      warnings: [`${problem}: ${describe(result)}`],
    });
  return unprocessable(
    `the new version of ${problem}, so the previous one stays live (--no-verify skips this check): ${describe(result)}`,
  );
}

function describe(result: NotLoaded): string {
  if (result.type !== 'failed') return result.reason;
  const { type, message, stack } = result.error;
  const output = stripVTControlCharacters(result.output).replace(/\r\n?/g, '\n').trim();
  return [`${type}: ${message}`, stack.trimEnd(), output && `its output ended with:\n${output}`]
    .filter(Boolean)
    .join('\n');
}
