/** Sums a gateway's requests for the metrics, so that the daemon's work does not grow with the request rate. Pure. */
import type { Served } from '../../entries/control.ts';
import type { RequestGroup } from '../messages.ts';

/** Requests whose durations differ by less than about 9 % form one group. */
const STEPS_PER_DOUBLING = 8;

type Sums = { -readonly [Key in keyof RequestGroup]: RequestGroup[Key] };

export class RequestTally {
  /** By status and duration. A number is a much cheaper key than a new string, and few groups share one. */
  readonly #groups = new Map<number | string, Sums[]>();

  add(method: string, { route, status, seconds, refusal }: Served): void {
    const bucket = 1000 * Math.round(STEPS_PER_DOUBLING * Math.log2(seconds + 1e-6)) + status;
    const key = refusal === undefined ? bucket : JSON.stringify([bucket, refusal]);
    const alike = this.#groups.get(key) ?? [];
    const group = alike.find((each) => each.route === route && each.method === method);
    if (group !== undefined) group.seconds += (seconds - group.seconds) / ++group.count;
    else if (alike.push({ method, route, status, seconds, count: 1, ...(refusal && { refusal }) }) === 1)
      this.#groups.set(key, alike);
  }

  take(): RequestGroup[] {
    const groups = [...this.#groups.values()].flat();
    this.#groups.clear();
    return groups;
  }
}
