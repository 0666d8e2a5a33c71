/**
 * Starts child processes and unifies the three ways in which `spawn` fails. It throws (out of memory), or it returns a
 * child without a pid that emits `error` later, either without its streams (out of descriptors) or with them (no such
 * program).
 */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { fail, type Outcome, succeed } from '../../protocols/schema/outcome.ts';

/**
 * Resolves with a running child, or with the error. It resolves before the child emits any event.
 * @param start calls `spawn`
 */
export async function startProcess<Child extends ChildProcess>(
  start: () => Child,
): Promise<Outcome<Child & { readonly pid: number }, Error>> {
  try {
    const child = start();
    if (isRunning(child)) return succeed(child);
    const [error] = await once(child, 'error');
    return fail(error);
  } catch (error) {
    return fail(error instanceof Error ? error : new Error(String(error)));
  }
}

const isRunning = <Child extends ChildProcess>(child: Child): child is Child & { readonly pid: number } =>
  child.pid !== undefined;
