/** Sums a gateway's requests for the metrics, so that the daemon's work does not grow with the request rate. Pure. */
import type { Served } from '../../calls/control.ts';
import type { RequestGroup } from '../messages.ts';

/** Requests whose durations differ by less than about 9 % form one group. */
const STEPS_PER_DOUBLING = 8;

export class RequestTally {
  readonly #groups = new Map<string, { -readonly [Key in keyof RequestGroup]: RequestGroup[Key] }>();

  add(method: string, { route, status, seconds }: Served): void {
    const key = `${Math.round(STEPS_PER_DOUBLING * Math.log2(seconds + 1e-6))} ${status} ${method} ${route}`;
    const group = this.#groups.get(key);
    if (group === undefined) this.#groups.set(key, { method, route, status, seconds, count: 1 });
    else group.seconds += (seconds - group.seconds) / ++group.count;
  }

  take(): RequestGroup[] {
    const groups = [...this.#groups.values()];
    this.#groups.clear();
    return groups;
  }
}
