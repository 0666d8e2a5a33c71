/**
 * This module is preloaded into a daemon. On SIGWINCH it reads $CLOCKS_FILE, and then deletes that file.
 *
 * - `behindMs` sets the wall clock back. A token lasts at least a minute, so a test that needs one to expire sooner
 *   creates it in the past.
 * - `speed` slows the monotonic clock, so that a loaded machine can reach the rate limit within one window.
 */
import { readFileSync, rmSync } from 'node:fs';

const [wallMs, monotonicMs] = [Date.now, performance.now.bind(performance)];

process.on('SIGWINCH', () => {
  const { behindMs = 0, speed = 1 } = JSON.parse(readFileSync(process.env.CLOCKS_FILE, 'utf8'));
  const [shownMs, sinceMs] = [performance.now(), monotonicMs()];
  Date.now = () => wallMs() - behindMs;
  performance.now = () => shownMs + speed * (monotonicMs() - sinceMs);
  rmSync(process.env.CLOCKS_FILE);
});
