/** Sums what a gateway does, and reports it, so that the daemon's work does not grow with the call rate. */

import { largerSize } from '../../../base/lib/peak-size.ts';
import type { Cancel, Clock } from '../../../base/lib/ports.ts';
import type { EndedRequest, Served } from '../../entries/control.ts';
import type { HttpHead } from '../../http/exchange.ts';
import type { CallReport } from '../../routing/gateway-calls.ts';
import { CallGroups, REPORT_MS, reportPeriodMs } from '../call-groups.ts';
import type { CallPath, GatewayReport, RequestGroup } from '../messages.ts';
import type { Accounts } from './accounts.ts';
import { RequestSampler } from './request-sampler.ts';

/** Reports that show no demand for instances are not urgent. */
export const QUIET_REPORT_MS = 500;
const BUSY_SHARE = 0.1;
/** Requests whose durations differ by less than about 9 % form one group. */
const STEPS_PER_DOUBLING = 8;

/** The calls of one function version that the daemon does not see. */
export class CallTally {
  readonly groups = new CallGroups();
  remote = { callMs: 0, wayMs: 0 };
  rejected = 0;
  calls = 0;
  #demandMs = 0;
  #countedAtMs = 0;
  #inputSize: number | null = null;

  /** Adds a call that is waiting or in progress, or with -1 removes it. */
  count(change: 0 | 1 | -1, nowMs: number): void {
    this.#demandMs += this.calls * (nowMs - this.#countedAtMs);
    this.#countedAtMs = nowMs;
    this.calls += change;
  }

  addSize(inputSize: number | null): void {
    this.#inputSize = largerSize(this.#inputSize, inputSize);
  }

  take(taskId: string, nowMs: number): CallReport {
    this.count(0, nowMs);
    const { rejected, remote } = this;
    const report = {
      taskId,
      groups: this.groups.take(),
      rejected,
      demandMs: this.#demandMs,
      remote,
      inputSize: this.#inputSize,
    };
    this.#inputSize = null;
    this.remote = { callMs: 0, wayMs: 0 };
    this.rejected = 0;
    this.#demandMs = 0;
    return report;
  }
}

interface Dependencies {
  readonly send: (report: GatewayReport) => void;
  readonly accounts: Pick<Accounts, 'takeUsage' | 'hasUsage'>;
  readonly clock: Pick<Clock, 'nowMs' | 'monotonicMs' | 'after'>;
}

const noPaths = (): Record<CallPath, number> => ({ borrowed: 0, forwarded: 0, sent: 0, received: 0 });

export class Reports {
  readonly #deps: Dependencies;
  readonly #requests = new RequestTally();
  readonly #sampler: RequestSampler;
  readonly #calls = new Map<string, CallTally>();
  #paths = noPaths();
  #cancel: Cancel | null = null;
  #periodMs = REPORT_MS;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
    this.#sampler = new RequestSampler(dependencies.clock);
  }

  /** The tally stays the same object for as long as it counts a call. */
  of(taskId: string): CallTally {
    let tally = this.#calls.get(taskId);
    if (tally === undefined) {
      tally = new CallTally();
      this.#calls.set(taskId, tally);
    }
    this.#expect();
    return tally;
  }

  addRequest(method: string, served: Served): void {
    this.#requests.add(method, served);
    this.#expect();
  }

  logRequest(head: HttpHead, request: EndedRequest): void {
    this.#sampler.add(head, request);
    this.#expect();
  }

  addPath(path: CallPath): void {
    this.#paths[path] += 1;
    this.#expect();
  }

  /** Call this regularly, because a stream can resume without a request that would schedule a report. */
  reviewTraffic(): void {
    if (this.#deps.accounts.hasUsage) this.#expect();
  }

  flush(): void {
    const { send, accounts, clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    const calls = Array.from(this.#calls, ([taskId, tally]) => tally.take(taskId, nowMs));
    const traffic = accounts.takeUsage();
    for (const [taskId, tally] of this.#calls) if (tally.calls === 0) this.#calls.delete(taskId);
    const logged = this.#sampler.take(nowMs);
    send({ requests: this.#requests.take(), logged, calls, paths: this.#paths, traffic });
    this.#paths = noPaths();
    this.stop();
    // The master must soon learn of a function that keeps several calls busy, and CPU shares of much traffic.
    const isBusy =
      calls.some(({ demandMs }) => demandMs > this.#periodMs) ||
      traffic.some(({ usedMs }) => usedMs > BUSY_SHARE * this.#periodMs);
    this.#periodMs = isBusy ? reportPeriodMs(calls.length || 1) : QUIET_REPORT_MS;
    if (this.#calls.size + traffic.length > 0) this.#expect();
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = null;
  }

  #expect(): void {
    this.#cancel ??= this.#deps.clock.after(this.#periodMs, () => this.flush());
  }
}

type Sums = { -readonly [Key in keyof RequestGroup]: RequestGroup[Key] };

/** Sums a gateway's requests for the metrics, so that the daemon's work does not grow with the request rate. */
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
