/** Refuses a function whose project is for another platform, and begins above the path that is deployed. */
import { existsSync, realpathSync, statSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join, relative } from 'node:path';
import type { DeployPlan } from '../../client/index.ts';
import { ancestorsOf } from '../../node/code/manifests/inputs.ts';
import { Project } from '../../node/code/plans/project.ts';
import { isPlatformProject, MARKERS, ownerOf } from '../../node/code/platforms/find.ts';
import { CliError, EXIT } from '../exit-codes.ts';

/** The master sees only the upload, so it would run a scheduled job of such a project for every visitor. */
export async function refusePlatformPart(path: string, { candidates = [] }: DeployPlan): Promise<void> {
  // Before a given build command has run, none is chosen.
  const start = candidates.find(({ chosen }) => chosen) ?? candidates[0];
  if (start === undefined || start.evidence === 'given') return;
  const { kind, source, flags } = start;
  if (kind === 'fetch' ? isPlatformProject(source) : kind !== 'handler') return;
  const real = realpathSync(path);
  const file = relative('/', statSync(real).isDirectory() ? join(real, source) : real);
  const markers = ancestorsOf(file).flatMap((directory) => MARKERS.map((name) => join(directory, name)));
  const disk = new Project({
    paths: [file, ...markers.filter((each) => existsSync(`/${each}`))],
    read: (each) => readFile(`/${each}`).catch(() => null),
  });
  const owner = await ownerOf(disk, { file, name: flags.split(':').at(-1) ?? '' });
  // A container often has its application in /api.
  if (owner === undefined || owner.root === '.') return;
  throw new CliError(
    EXIT.USAGE,
    `${source} is part of ${owner.description}: deploy /${owner.root}, or to run only this file for every call, add ${flags}`,
  );
}
