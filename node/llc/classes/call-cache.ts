/**
 * Derives the cache allocation that a function's calls actually get. The source is the masks that were last written or
 * read.
 */
import type { CacheClass, CallCache } from '../../../protocols/schema/invocation.ts';
import { intersect, popCount } from '../masks.ts';
import { HeldLease } from '../partitions/held-lease.ts';
import type { UnownedWays } from '../partitions/unowned-ways.ts';
import { type Home, least, type Member } from './member.ts';

export function enforcedCache(which: CacheClass, mask: number, isEmulated: boolean): CallCache {
  const enforcement = isEmulated ? 'emulated' : which === 'guaranteed' ? 'enforced' : 'shared';
  return { class: which, ways: popCount(mask), mask, enforcement };
}

/**
 * Returns the cache allocation that a function's calls get. Returns null if the allocation is unknown because another
 * program has changed the function's resctrl group or moved the function's threads.
 */
export function cacheOf(member: Member, unowned: UnownedWays, isEmulated: boolean): CallCache | null {
  const { request, home, leaving, hasStrays, isActive } = member;
  const cacheIn = (place: Home): CallCache | null => {
    const held = (which: CacheClass, mask: number | null = null) =>
      mask === null || mask === 0 ? null : enforcedCache(which, mask, isEmulated);
    if (place instanceof HeldLease) {
      if (place.enforcement === 'unenforced') return null;
      // The guaranteed cache ways of an idle function do not count as shared, because the function takes those ways
      // back before a call starts.
      const isShared = isActive && intersect(place.mask ?? 0, unowned.filledIn(request.domain)) !== 0;
      return held(isShared ? 'shared' : 'guaranteed', place.mask);
    }
    if (place === null || place.state === 'removed') return held('shared', unowned.root.mask(request.domain));
    return place.state === 'tampered' ? null : held(place.class, place.masks.get(request.domain));
  };
  const cache = hasStrays ? null : cacheIn(home);
  if (leaving === null) return cache;
  const before = cacheIn(leaving.home);
  return before && cache && least(before, cache);
}
