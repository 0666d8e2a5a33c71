/** The use of this node's language runtimes by handlers, scripts and builds. */
import { existsSync } from 'node:fs';
import type { Runtime } from '../../../protocols/schema/function.ts';
import { type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { InstalledRuntime, SandboxCommand } from '../../runtimes/types.ts';
import { type LaunchFailure, notStarted } from '../exec/executor.ts';
import { reach } from '../isolation/reach.ts';
import { type Plan, PREPARED, type Preparation, type RunContext, type WorkspaceServices } from './step.ts';

export function findRuntime(
  kind: Runtime,
  { functions }: WorkspaceServices,
): Outcome<InstalledRuntime, LaunchFailure> {
  const runtime = functions().runtimes[kind];
  return runtime === undefined
    ? notStarted(`this node has no ${kind} runtime; install it and restart the node`)
    : succeed(runtime);
}

/** Lets the run read the files of the node that the command needs. */
export function expose(
  { words, readOnly }: SandboxCommand,
  plan: Plan,
  { order }: RunContext,
  { isolator }: WorkspaceServices,
): Preparation {
  plan.access.readOnly = [words[0], ...readOnly];
  if (!isolator.isRootOpen) return PREPARED;
  const closed = plan.access.readOnly.find(
    (path) => existsSync(path) && reach(path, order.user.user) === null,
  );
  if (closed === undefined) return PREPARED;
  return notStarted(
    `the run needs ${closed}, which its user cannot reach without a sandbox; install it where all users can read it, or start the node with --sandbox on`,
  );
}
