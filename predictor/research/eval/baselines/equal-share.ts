import { allOf } from '../evidence.ts';
import { untrained } from '../method.ts';
import { NONE } from '../sampling.ts';

/** The assumed number of functions that share one cache: a node has about four ways per busy CPU. */
const TENANTS = 4;

/** Gives every function the same fixed share of the cache. */
export const equalShare = untrained('equal share', NONE, ({ geometry }) => ({
  ...allOf(geometry),
  ways: Math.max(1, Math.floor(geometry.ways / TENANTS)),
}));
