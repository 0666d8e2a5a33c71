/** How a call reaches its process, and who may send it there. */

import { isServer } from '../../../protocols/schema/function.ts';
import type { Cancel } from '../../base/lib/ports.ts';
import type { HandlerProcess } from '../../worker/handlers/handler-process.ts';
import type { PipeUser } from '../../worker/handlers/process-loans.ts';
import type { Workload } from '../../worker/workload.ts';
import type { LoanAccess, LoanKind, RoutedCall } from './types.ts';

/**
 * A call with a target must wait for its ways and its neighbours' pauses. The pipes of a process that works between
 * calls stay with the daemon, which limits that output.
 */
export const mayPark = ({ process, policy }: Workload, kind: LoanKind): boolean =>
  (policy.maxSlowdown ?? policy.guaranteedWays) === undefined &&
  (kind === 'server' || !(isServer(process) || policy.alwaysOn));

/** Returns how to reach a process, with a function that gives that up. Null if it cannot be reached now. */
export function accessTo(
  process: HandlerProcess,
  kind: LoanKind,
  user: PipeUser | null,
): { readonly access: LoanAccess; readonly release: Cancel } | null {
  const { server } = process;
  if (kind === 'server') return server === null ? null : { access: { server }, release: () => undefined };
  const pipes = process.claimPipes(user);
  return pipes && { access: { pipes: pipes.references }, release: pipes.release };
}

/** Whether a call need not be passed to another user of the process's pipes. @param user null for the daemon */
export const isReachable = ({ pipeUser }: HandlerProcess, kind: LoanKind, user: PipeUser | null): boolean =>
  kind === 'server' || pipeUser === undefined || pipeUser === user;

export const kindOf = ({ holder, stream }: RoutedCall): LoanKind =>
  holder?.kind ?? (stream?.request ? 'server' : 'pipes');
