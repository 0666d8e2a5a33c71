import type { Call, ExecutedCall } from '../../protocols/schema/invocation.ts';
import { type Answer, succeed } from '../../protocols/schema/outcome.ts';
import type { Task } from '../../protocols/schema/task.ts';
import type { Invoker, ResolvedTask } from './types.ts';

/**
 * Resolves a function name and invokes the function. If the version is deleted while the call is queued, the name is
 * resolved again, so that a rollback fails no call.
 * @param drawn the version for the first try, if the caller has already resolved the name
 */
export async function invokeByName(
  invoker: Invoker,
  { name, tenant }: { readonly name: string; readonly tenant: string },
  call: Call,
  isAbandoned?: () => boolean,
  drawn?: ResolvedTask,
): Promise<Answer<{ readonly task: Task; readonly result: ExecutedCall }>> {
  for (let known = drawn; ; known = undefined) {
    const task = known ? succeed(known) : await invoker.resolve(name, tenant);
    if (!task.ok) return task;
    const answer = await invoker.invoke(task.value, call, isAbandoned);
    if (answer.ok) return succeed({ task: task.value, result: answer.value });
    if (answer.error.code !== 'NOT_FOUND') return answer;
  }
}
