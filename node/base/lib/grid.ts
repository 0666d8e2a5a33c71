/**
 * Shortens a delay so that it ends at a multiple of `gridMs`, unless that time has passed. Timers that end together
 * share one wake-up of the process, which costs more than most of their tasks.
 */
export function onGrid(nowMs: number, delayMs: number, gridMs: number): number {
  const earlierMs = delayMs - ((nowMs + delayMs) % gridMs);
  return earlierMs > 0 ? Math.ceil(earlierMs) : delayMs;
}
