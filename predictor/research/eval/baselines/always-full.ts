import { allOf } from '../evidence.ts';
import { untrained } from '../method.ts';
import { NONE } from '../sampling.ts';

/** The baseline without partitions, in which each function gets the whole cache. */
export const alwaysFull = untrained('always full', NONE, ({ geometry }) => allOf(geometry));
