/**
 * Lays out the run directory. All of it counts against the disk limits of the run.
 *
 *     work/            the working directory
 *     tmp/             TMPDIR, and /tmp in a sandbox
 *     var-tmp/, shm/   /var/tmp and /dev/shm in a sandbox
 *     run/, layers/    /run and the writable layers (layers.ts) of a server
 *     passwd, group    /etc/passwd and /etc/group in a sandbox
 */

import { basename, join } from 'node:path';
import { accountsFor } from '../isolation/accounts.ts';
import { type LaunchSpec, usesBundle } from '../process/launch.ts';
import { addEntries } from './entries.ts';
import { isLayered } from './layers.ts';
import {
  type LaunchPlan,
  PREPARED,
  type RunContext,
  type StepFactory,
  type WorkspaceServices,
} from './step.ts';

/** Keeps the message to the launcher within its size limit on a node with very many users. */
const MAX_PENDING_LENGTH = 64 * 1024;

export const temporaryDirectoryOf = ({ directory }: RunContext): string => join(directory, 'tmp');

export const homeOf = (run: RunContext, { image }: LaunchPlan): string =>
  image?.home ?? (usesBundle(run) ? temporaryDirectoryOf(run) : run.cwd);

export const layoutStep: StepFactory = (run, services) => ({
  async prepare(plan) {
    const { directory, cwd } = run;
    const { accounts, isolator } = services;
    const { sandboxed } = isolator;
    const hasLayers = isLayered(run, services);
    const temporary = {
      '/tmp': temporaryDirectoryOf(run),
      ...(sandboxed && { '/var/tmp': join(directory, 'var-tmp') }),
      ...(hasLayers && { '/run': join(directory, 'run') }),
    };
    const scratch = {
      // A writable image has these directories itself, with its files in them.
      ...(!(hasLayers && plan.image !== null) && temporary),
      ...(sandboxed && { '/dev/shm': join(directory, 'shm') }),
    };
    const files = sandboxed
      ? Object.entries(accountsFor(plan.image?.accounts ?? accounts, run.user.user, homeOf(run, plan)))
      : [];
    const directories = [cwd, ...Object.values(scratch)].map((path) => [basename(path), null] as const);
    const entries = [...directories, ...files];
    if (isFilledByDriver(run, services) || addsOnlyEntries(run)) plan.access.pending = [];
    await addEntries(entries, plan, run);
    plan.access.scratch = scratch;
    const own = Object.fromEntries(files.map(([name]) => [`/etc/${name}`, join(directory, name)]));
    plan.access.replaced = { ...plan.access.replaced, ...own };
    return PREPARED;
  },
});

/**
 * Whether the launcher can create the contents of the run directory. It is much faster than the thread pool, but runs
 * too late for workspace steps that put files into the directory.
 */
export function isFilledByDriver(
  { filePath, process: { entry, inputs, outputs } }: LaunchSpec,
  { accounts }: WorkspaceServices,
): boolean {
  if (filePath === null || entry !== undefined) return false;
  const isSmall = Object.values(accounts).every((text) => text.length <= MAX_PENDING_LENGTH);
  return isSmall && inputs.length + outputs.length === 0;
}

/** Whether no step needs the directories of this layout before the launcher has created them. */
const addsOnlyEntries = ({ resident, process }: LaunchSpec): boolean =>
  resident !== undefined &&
  process.volumes === undefined &&
  process.inputs.length + process.outputs.length === 0;
