/** Prints the time to detect and to clear a problem, and the false alarms per day: `npm run simulate -- alerts`. */
import { formatSeconds } from '../../../node/base/lib/format.ts';
import { incident, messagesOf, RATES } from './traffic.ts';

const SEEDS = Array.from({ length: 21 }, (_, at) => at + 1);
const DAY = 86_400;
const median = (values: readonly number[]): number =>
  values.toSorted((a, b) => a - b)[values.length >> 1] ?? 0;
const timeOf = (seconds: number): string => (Number.isFinite(seconds) ? formatSeconds(seconds) : 'never');

for (const [rate, perSecond] of Object.entries(RATES)) {
  for (const share of [1, 0.5, 0.2]) {
    const all = SEEDS.map((seed) => incident(perSecond, share, seed));
    const detect = timeOf(median(all.map((each) => each.detect)));
    const clear = timeOf(median(all.map((each) => each.clear)));
    const starts = all.reduce((sum, each) => sum + each.starts, 0) / all.length;
    console.log(
      `${rate}, ${100 * share} % fail: detected in ${detect}, cleared in ${clear}, ${starts.toFixed(1)} starts`,
    );
  }
  const days = perSecond < 1 ? 30 : 2;
  for (const [noise, share, scan] of [
    ['1 % fail', 0.01, { seconds: 0, errors: 0 }],
    ['scans of 2 min, 5 % get 500', 0, { seconds: 120, errors: 1 }],
    ['scans of 15 s, half get 500', 0, { seconds: 15, errors: 10 }],
  ] as const) {
    const seconds = days * DAY;
    const messages = messagesOf({ perSecond, seconds, failing: () => share, scan }, 1);
    const starts = messages.flatMap(({ type, second }, at) =>
      type === 'start' ? (messages[at + 1]?.second ?? seconds) - second : [],
    );
    const alarmed = (100 * starts.reduce((sum, each) => sum + each, 0)) / seconds;
    console.log(
      `${rate}, ${noise}: ${(starts.length / days).toFixed(2)} false alarms a day, for ${alarmed.toFixed(1)} % of the time`,
    );
  }
}
