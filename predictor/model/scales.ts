/** Scales values for the network's inputs. Pure. */

/**
 * Compresses a log slowdown so that small slowdowns, which decide the choice, stay distinct: 5 % maps to about ln 2.
 */
export const scaleSlowdown = (level: number): number => Math.log1p(Math.max(0, level) / 0.05);

export const clamp = (value: number, low: number, high: number): number =>
  Number.isFinite(value) ? Math.min(high, Math.max(low, value)) : 0;
