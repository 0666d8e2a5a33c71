import type { Call, ExecutedCall } from '../../protocols/schema/invocation.ts';
import { type Answer, succeed } from '../../protocols/schema/outcome.ts';
import type { Task } from '../../protocols/schema/task.ts';
import type { Invoker } from './types.ts';

/**
 * Resolves and invokes. If the version is deleted while the call is queued, the call has not started and is resolved
 * again, so that a rollback fails no call.
 */
export async function invokeByName(
  invoker: Invoker,
  { name, tenant }: { readonly name: string; readonly tenant: string },
  call: Call,
  isAbandoned?: () => boolean,
): Promise<Answer<{ readonly task: Task; readonly result: ExecutedCall }>> {
  for (;;) {
    const task = await invoker.resolve(name, tenant);
    if (!task.ok) return task;
    const answer = await invoker.invoke(task.value, call, isAbandoned);
    if (answer.ok) return succeed({ task: task.value, result: answer.value });
    if (answer.error.code !== 'NOT_FOUND') return answer;
  }
}
