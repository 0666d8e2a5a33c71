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

/** Returns the last release of the project in another stage. It has a version of each function of the plan. */
export async function promotedRelease(plan: ProjectPlan, stage: string, flags: ApiFlags): Promise<Release> {
  const { tenant } = await findStage(flags, stage);
  const path = { name: plan.name };
  const [release] =
    (await ifFound(makeClient({ ...flags, tenant }).get('/projects/{name}/releases', { path })))?.releases ??
    [];
  if (release === undefined)
    throw new CliError(
      EXIT.NOT_FOUND,
      `the project ${plan.name} has no release in ${stage}; nothing was deployed`,
    );
  const lacking = plan.functions.find(
    ({ name }) => !release.functions.some((each) => each.name === name && each.version !== null),
  );
  if (lacking === undefined) return release;
  throw new CliError(
    EXIT.NOT_FOUND,
    `release ${release.number} in ${stage} has no version of ${lacking.name}: deploy the project there first`,
  );
}
