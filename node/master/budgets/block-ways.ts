/** Counts the cache need of a function with a slowdown target against its tenant's quota of ways. Pure. */

/**
 * Returns the ways that each process of a new block counts as. A node never gives a limited tenant's function more
 * exclusive ways than its blocks there count as. A process that counts as one way still serves calls, so only the first
 * block may use more than half of the limit.
 * @param room the tenant's limit on ways and its unused part; null without a limit
 */
export function countedWays(
  needed: number,
  room: { readonly limit: number; readonly free: number } | null,
  isFirst: boolean,
): number {
  return room === null || room.free - needed >= (isFirst ? 0 : room.limit / 2) ? needed : 1;
}
