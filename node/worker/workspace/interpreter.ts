/**
 * Finds a substitute if this node lacks the interpreter that a `#!` line names, such as a Python in the author's
 * virtualenv.
 */
import { createReadStream } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { SHEBANG_BYTES, shebangOf, substitutesFor } from '../../code/runtimes/shebang.ts';
import type { LaunchPlan, RunContext, WorkspaceServices } from './step.ts';

/**
 * Returns a substitute interpreter. Returns null if there is none, or if the command did not come from the `#!` line:
 * an explicit command is never changed.
 */
export async function findSubstitute(
  program: string,
  plan: LaunchPlan,
  { process, cwd }: RunContext,
  { findProgram }: WorkspaceServices,
): Promise<string | null> {
  const script =
    plan.file?.source ?? join(plan.access.bundles?.code ?? cwd, process.entry ?? process.fileName);
  const head = await buffer(createReadStream(script, { end: SHEBANG_BYTES - 1 })).catch(() => null);
  if (head === null || shebangOf(head) !== process.command) return null;
  for (const name of substitutesFor(program)) {
    const found = await findProgram(name);
    if (found.ok) return found.value;
  }
  return null;
}
