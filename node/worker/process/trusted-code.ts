/** The node's own refusal of untrusted work, which does not rely on the master's placement. Pure. */
import type { Outcome } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { DEFAULT_TENANT } from '../../../protocols/schema/tenant.ts';
import { isTrusted, SANDBOX_REMEDY, TRUSTED_ONLY } from '../../../protocols/schema/trust.ts';
import type { Workload } from '../workload.ts';
import { type LaunchFailure, notStarted } from './launch.ts';

/**
 * Returns null if the workload may run without a sandbox.
 * @param task the node's own record, because the dispatch of an older master may not name the tenant
 */
export function refuseUntrusted(
  { process, policy }: Workload,
  task: Pick<Task, 'tenant' | 'untrusted'> = {},
): Outcome<never, LaunchFailure> | null {
  const tenant = policy.tenant?.name ?? DEFAULT_TENANT;
  return isTrusted({ ...process, tenant }) && isTrusted(task)
    ? null
    : notStarted(`${TRUSTED_ONLY}; ${SANDBOX_REMEDY}`);
}
