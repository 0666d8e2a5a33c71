/**
 * Preloaded into a daemon by `shifted-clock.ts`. It applies the settings in $CLOCKS_FILE at the start and on SIGWINCH,
 * and acknowledges the signal by deleting a second file.
 */
import { readFileSync, rmSync } from 'node:fs';

const file = process.env.CLOCKS_FILE;
const wallMs = Date.now;
const monotonicMs = performance.now.bind(performance);

function apply() {
  const { aheadMs = 0, speed = 1 } = JSON.parse(readFileSync(file, 'utf8'));
  const shownMs = performance.now();
  const sinceMs = monotonicMs();
  Date.now = () => wallMs() + aheadMs;
  performance.now = () => shownMs + speed * (monotonicMs() - sinceMs);
}

apply();
process.on('SIGWINCH', () => {
  apply();
  rmSync(`${file}.pending`, { force: true });
});
