/** Which slowdown limit applies to a function, and what is missing to guarantee that limit. Pure. */
import { seesCache } from '../../../predictor/types.ts';
import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import type { Profile, Task } from '../../../protocols/schema/task.ts';

/** The slowdown limit of a run: its own limit, or else its function's. Null means best effort. */
export const slowdownLimit = (
  { settings }: Pick<Task, 'settings'>,
  { maxSlowdown }: { readonly maxSlowdown: number | null },
): number | null => maxSlowdown ?? settings?.maxSlowdown ?? null;

/** Returns deployment warnings about what is missing to guarantee the function's slowdown limit, if it has one. */
export function missingForGuarantee(
  { name, settings }: Pick<Task, 'name' | 'settings'>,
  profiles: readonly Pick<Profile, 'profiler'>[],
  nodes: readonly Pick<CapacityNotice, 'enforcement'>[],
): string[] {
  if (settings?.maxSlowdown === undefined) return [];
  const warnings: string[] = [];
  if (!profiles.some(seesCache))
    warnings.push(
      `max_slowdown needs a cache curve, so ${name} is best effort until it has one: run "fsched benchmark ${name} --event JSON"`,
    );
  if (!nodes.some(({ enforcement }) => enforcement === 'enforced'))
    warnings.push(
      'max_slowdown needs resctrl, but no node enforces cache partitions, so nothing limits the slowdown: see "fsched doctor"',
    );
  return warnings;
}
