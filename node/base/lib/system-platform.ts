/** Decides where code that a build command produced may run. The master and the node both use this module. */
import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import type { Deployment } from '../../../protocols/schema/function.ts';

/** Extracts the architecture and C library from a platform name: `x86_64-musl` from `node-24-x86_64-musl`. */
export const systemOf = (platform: string): string => platform.split('-').slice(-2).join('-');

/** Whether programs that were compiled on `built` run on `own`. Newer versions of glibc run older programs. */
export function runsOn(built: string, own: string): boolean {
  const [older, newer] = [built, own].map((system) => /^(.+-glibc\d+)\.(\d+)/.exec(system));
  return built === own || (!!older && older[1] === newer?.[1] && Number(older[2]) <= Number(newer?.[2]));
}

/** Whether a node can run the function's code. Every node has a Node platform, because the daemon runs on Node. */
export const fitsSystem = (
  deployment: Deployment | undefined,
  { platforms }: Pick<CapacityNotice, 'platforms'>,
): boolean =>
  deployment?.built === undefined || runsOn(deployment.built.system, systemOf(platforms?.node ?? ''));
