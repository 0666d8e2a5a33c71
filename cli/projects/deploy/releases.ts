/** The commit of a release, and the release that a promotion takes its code from. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { Release } from '../../../client/index.ts';
import { ifFound } from '../../api-client.ts';
import { type ApiFlags, makeClient } from '../../api-command.ts';
import { CliError, EXIT } from '../../exit-codes.ts';
import { findStage } from '../../stages.ts';
import type { ProjectPlan } from '../reading/plan.ts';

/** Returns undefined outside a repository, and without git. */
export async function commitOf(directory: string): Promise<string | undefined> {
  const git = async (...args: string[]): Promise<string | undefined> =>
    (await promisify(execFile)('git', args, { cwd: directory }).catch(() => undefined))?.stdout.trim();
  const hash = await git('rev-parse', '--verify', 'HEAD');
  return hash && ((await git('status', '--porcelain', '.')) === '' ? hash : `${hash}-dirty`);
}

/** Returns the last release of the project in another stage, which must still run its versions. */
export async function promotedRelease(plan: ProjectPlan, stage: string, flags: ApiFlags): Promise<Release> {
  const { tenant } = await findStage(flags, stage);
  const path = { name: plan.name };
  const client = makeClient({ ...flags, tenant });
  const [release] = (await ifFound(client.get('/projects/{name}/releases', { path })))?.releases ?? [];
  if (release === undefined)
    throw new CliError(
      EXIT.NOT_FOUND,
      `the project ${plan.name} has no release in ${stage}; nothing was deployed`,
    );
  for (const { name } of plan.functions) {
    const running = await ifFound(client.get('/functions/{name}', { path: { name } }));
    if (!release.functions.some((each) => each.name === name && each.task_id === running?.task_id))
      throw new CliError(
        running ? EXIT.REFUSED : EXIT.NOT_FOUND,
        `${stage} does not run ${name} as of its release ${release.number}: deploy the project there first`,
      );
  }
  return release;
}
