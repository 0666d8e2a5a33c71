/** Selects and exposes this node's language runtimes for handlers, scripts and builds. */

import { existsSync } from 'node:fs';
import { type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { chooseInterpreter, requirementOf } from '../../base/lib/interpreter-choice.ts';
import { isInside } from '../../base/os/installation.ts';
import { LANGUAGES } from '../../code/runtimes/registry.ts';
import type { Interpreter, SandboxCommand } from '../../code/runtimes/types.ts';
import { reach } from '../isolation/reach.ts';
import { type LaunchFailure, notStarted } from '../process/launch.ts';
import type { Workload } from '../workload.ts';
import {
  type FunctionServices,
  type LaunchPlan,
  PREPARED,
  type Preparation,
  type RunContext,
  type WorkspaceServices,
} from './step.ts';

/** The interpreter that the function needs; null if it needs none. */
export function findInterpreter(
  { process, job }: Workload,
  { functions }: { readonly functions: () => Pick<FunctionServices, 'runtimes'> },
): Outcome<Interpreter | null, LaunchFailure> {
  const ofBuild = job.kind === 'build' ? { runtime: job.step.runtime, versions: '' } : undefined;
  const requirement = requirementOf(process.deployment) ?? ofBuild;
  if (requirement === undefined) return succeed(null);
  const installed = chooseInterpreter(functions().runtimes(), requirement);
  return installed === undefined
    ? notStarted(`this node has no ${requirement.runtime}${requirement.versions} runtime; install it`)
    : succeed({ language: LANGUAGES[requirement.runtime], installed });
}

/** Lets the run read the files of the node that the command needs. */
export function expose(
  { words, readOnly }: SandboxCommand,
  plan: LaunchPlan,
  { user, directory }: RunContext,
  { isolator }: WorkspaceServices,
): Preparation {
  plan.access.readOnly = [words[0], ...readOnly].filter((path) => !isInside(path, directory));
  if (!isolator.isRootOpen) return PREPARED;
  const closed = plan.access.readOnly.find((path) => existsSync(path) && reach(path, user.user) === null);
  if (closed === undefined) return PREPARED;
  return notStarted(
    `the run needs ${closed}, which its user cannot reach without a sandbox; install it where all users can read it, or start the node with --sandbox on`,
  );
}
