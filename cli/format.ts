/** Formatters for quantities, shared with the dashboard. */
export * from '../node/lib/format.ts';
