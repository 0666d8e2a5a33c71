/** Formatters for quantities, shared with the dashboard. */
export * from '../node/base/lib/format.ts';
