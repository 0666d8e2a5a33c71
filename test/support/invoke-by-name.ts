import type { Random } from '../../node/base/lib/ports.ts';
import { drawVersion } from '../../node/calls/routing/resolver.ts';
import type { Invoker } from '../../node/calls/routing/types.ts';
import type { Call, ExecutedCall } from '../../protocols/schema/invocation.ts';
import { type Answer, succeed } from '../../protocols/schema/outcome.ts';
import type { Task } from '../../protocols/schema/task.ts';

/**
 * Invokes a function as the call path does, but without HTTP. If the version is deleted while the call is queued, the
 * name is resolved again.
 */
export async function invokeByName(
  invoker: Invoker,
  { name, tenant }: { readonly name: string; readonly tenant: string },
  call: Call,
  random: Pick<Random, 'next'>,
  isAbandoned?: () => boolean,
): Promise<Answer<{ readonly task: Task; readonly result: ExecutedCall }>> {
  for (;;) {
    const found = await invoker.resolve(name, tenant);
    if (!found.ok) return found;
    const task = drawVersion(found.value, random);
    const answer = await invoker.invoke(task, call, isAbandoned);
    if (answer.ok) return succeed({ task, result: answer.value });
    if (answer.error.code !== 'NOT_FOUND') return answer;
  }
}
