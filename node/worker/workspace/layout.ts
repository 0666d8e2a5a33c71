/**
 * Lays out the run directory. All of it counts against the disk limits of the run.
 *
 *     work/            the working directory
 *     tmp/             TMPDIR, and /tmp in a sandbox
 *     var-tmp/, shm/   /var/tmp and /dev/shm in a sandbox
 *     passwd, group    /etc/passwd and /etc/group in a sandbox
 */
import { join } from 'node:path';
import { accountsFor } from '../isolation/accounts.ts';
import { usesBundle } from '../launcher.ts';
import { makeDirectory, makeFile } from './directories.ts';
import { PREPARED, type RunContext, type StepFactory } from './step.ts';

export const temporaryDirectoryOf = ({ directory }: RunContext): string => join(directory, 'tmp');

export const homeOf = (run: RunContext): string =>
  usesBundle(run.order) ? temporaryDirectoryOf(run) : run.cwd;

export const layoutStep: StepFactory = (run, { isolator: { sandboxed }, accounts }) => ({
  async prepare(plan) {
    const { directory, cwd, owner, order } = run;
    const scratch = {
      '/tmp': temporaryDirectoryOf(run),
      ...(sandboxed && { '/var/tmp': join(directory, 'var-tmp'), '/dev/shm': join(directory, 'shm') }),
    };
    const files = sandboxed ? Object.entries(accountsFor(accounts, order.user.user, homeOf(run))) : [];
    const created = [
      ...[cwd, ...Object.values(scratch)].map((path) => makeDirectory(path, owner)),
      ...files.map(([name, text]) => makeFile(join(directory, name), text, owner)),
    ];
    // After a failure, cleanup must not race with entries that are still being created.
    await Promise.allSettled(created);
    await Promise.all(created);
    plan.access.scratch = scratch;
    plan.access.replaced = Object.fromEntries(files.map(([name]) => [`/etc/${name}`, join(directory, name)]));
    return PREPARED;
  },
});
