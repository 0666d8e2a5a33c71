/** Quantities in words for people: the same words as in the dashboard. */
export * from '../node/lib/format.ts';
