/** States once what many rows would repeat about the cache. Pure. */
import type { Worker } from '../../../client/index.ts';
import type { CallCache } from '../../../protocols/schema/invocation.ts';
import { describeCache } from './shared/call-text.ts';

export const ENFORCEMENT = {
  enforced: 'Enforced with resctrl',
  emulated: 'Emulated: the hardware cache is not partitioned',
  unenforced: 'Not enforced: ways are only counted',
} as const;

/** Returns one sentence for each kind of enforcement among the nodes that are up. It names them if they differ. */
export function describeEnforcement(
  members: readonly Pick<Worker, 'name' | 'alive' | 'enforcement'>[],
): readonly string[] {
  const groups = Map.groupBy(
    members.filter(({ alive }) => alive),
    ({ enforcement }) => (enforcement === null ? 'Enforcement is not reported' : ENFORCEMENT[enforcement]),
  );
  return [...groups].map(([text, nodes]) =>
    groups.size === 1 ? `${text}.` : `${text} (${nodes.map(({ name }) => name).join(', ')}).`,
  );
}

/** Whether there are instances, and all of them report the same cache allocation. */
export function haveSameCache(instances: readonly { readonly cache: CallCache | null }[]): boolean {
  const texts = new Set(instances.map(({ cache }) => cache && describeCache(cache)));
  return texts.size === 1 && !texts.has(null);
}
