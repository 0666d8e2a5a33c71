/** Decides whether other programs' resctrl groups leave this node anything to partition, and tells the operator. Pure. */
import { allocatableMask } from '../allocation/domain.ts';
import type { WayState } from '../allocation/types.ts';

/** What calls lack if they get no partition. */
export type Lack = 'closids' | 'ways';

const NAMED_GROUPS = 3;
const TEXTS: Readonly<Record<Lack, string>> = {
  closids: 'leave no CLOSID (class of service) free; remove the unused ones with rmdir',
  ways: 'hold all ways of an LLC domain; narrow their masks, or remove the unused ones with rmdir',
};

/** Returns the cause and the remedy. */
export function describeLack(lack: Lack, foreign: readonly string[]): string {
  if (foreign.length === 0)
    return "resctrl has no CLOSID other than the root group's; disable io_alloc or cdp";
  const more = foreign.length > NAMED_GROUPS ? ` and ${foreign.length - NAMED_GROUPS} more` : '';
  return `other programs' resctrl groups (${foreign.slice(0, NAMED_GROUPS).join(', ')}${more}) ${TEXTS[lack]}`;
}

/**
 * Returns what prevents every partition, or null if some work can have one.
 * @param hasSiblingNode whether another fsched node has groups. It returns their ways when its runs end.
 */
export function findLack({ closids, domains }: WayState, hasSiblingNode: boolean): Lack | null {
  if (closids === 0) return 'closids';
  return hasSiblingNode || domains.some((domain) => allocatableMask(domain) !== 0) ? null : 'ways';
}
