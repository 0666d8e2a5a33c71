/**
 * Measures the CPU time of choosing and placing the next run, while runs finish one by one and the queue stays full:
 *
 *     npm run bench -- placement [--domains 10,1000,10000 --queued 100000 --tenants 16 --seed N --json FILE]
 *
 * The queue, fair shares, limits, plugins and index are production code. The log, node health and explanations are not
 * part of the measurement.
 */
import { writeFile } from 'node:fs/promises';
import { parseArgs } from 'node:util';
import { systemClock } from '../../node/base/os/adapters.ts';
import { createRun } from '../../node/cluster/state/run-lifecycle.ts';
import { nameOfFunction } from '../../node/cluster/state/task-versions.ts';
import { Offers } from '../../node/master/scheduler/capacity/offer-index.ts';
import type { DomainOffer } from '../../node/master/scheduler/capacity/offers.ts';
import type { Step } from '../../node/master/scheduler/plan.ts';
import { ConcurrencyLimits } from '../../node/master/scheduler/queue/concurrency-limits.ts';
import { FairShare } from '../../node/master/scheduler/queue/fair-share.ts';
import { RunQueue } from '../../node/master/scheduler/queue/run-queue.ts';
import { Scheduler } from '../../node/master/scheduler/scheduler.ts';
import type { Run } from '../../protocols/schema/run.ts';
import { type Prng, prng } from '../model/simulation/prng.ts';
import { specOf } from '../support/builders/entities.ts';

const WAYS = 16;
const CPUS = 8;
const DOMAINS_PER_NODE = 2;
const FUNCTIONS = 50;
const LIMITED = 'f7';
const TASKS = new Map(Array.from({ length: FUNCTIONS }, (_, at) => [`f${at}`, { name: `f${at}` }]));
const DECISIONS = 100_000;
/** The number of unmeasured decisions during which V8 compiles the hot code. */
const WARM_UP = 20_000;

const { values } = parseArgs({
  options: {
    domains: { type: 'string', default: '10,1000,10000' },
    queued: { type: 'string', default: '100000' },
    tenants: { type: 'string', default: '16' },
    seed: { type: 'string', default: '1' },
    json: { type: 'string' },
  },
});

function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

const offerOf = (index: number): DomainOffer => ({
  node: `n${String(Math.floor(index / DOMAINS_PER_NODE)).padStart(5, '0')}`,
  domain: index % DOMAINS_PER_NODE,
  ways: WAYS,
  wayBytes: 1 << 20,
  freeWays: WAYS,
  cpus: CPUS,
  freeCpus: CPUS,
  minWays: 1,
  sharing: 0,
  isBusy: false,
  takesRuns: true,
});

class Cluster {
  readonly #random: Prng;
  readonly #tenants: number;
  readonly #shares = new FairShare({
    tenants: { get: () => undefined, wayMsOn: () => 0 },
    clock: systemClock,
  });
  /** One function has a concurrency limit, which is never reached. */
  readonly #limits = new ConcurrencyLimits({
    stateStore: {
      task: (name) => TASKS.get(name),
      maxRunning: (key) => (nameOfFunction(key) === LIMITED ? DECISIONS : null),
    },
  });
  readonly #waiting = new RunQueue(this.#shares, this.#limits);
  readonly #offers: Offers;
  readonly #scheduler = new Scheduler({}, { offers: () => this.#offers, clock: systemClock });
  readonly #kept = new Set<string>();
  readonly #running: Pick<Step, 'run' | 'placement'>[] = [];
  #made: Run[] = [];

  constructor(domains: number, tenants: number, random: Prng) {
    this.#offers = new Offers(Array.from({ length: domains }, (_, index) => offerOf(index)));
    this.#tenants = tenants;
    this.#random = random;
  }

  /** Creates the runs before timing starts, because that work belongs to submission and not to scheduling. */
  make(count: number): void {
    this.#made = Array.from({ length: count }, (_, index) => {
      const tenant = `t${index % this.#tenants}`;
      const ways = this.#random.between(1, 12);
      const taskId = `f${index % FUNCTIONS}`;
      return createRun(specOf({ id: `r${index}`, taskId, tenant, ways, createdAtMs: Date.now() }), null);
    });
  }

  submit(count: number): void {
    for (let left = count; left > 0; left -= 1) {
      const run = this.#made.pop();
      if (run !== undefined) this.#waiting.put(run);
    }
  }

  /** Places the runs that fit, and returns their number. */
  plan(): number {
    if (this.#kept.size > 0) this.#kept.clear();
    let placed = 0;
    const queue = this.#waiting.queue(() => this.#offers.mostWays);
    for (const step of this.#scheduler.plan(queue, this.#kept)) {
      this.#waiting.leave(step.run.spec.id);
      this.#shares.hold(step.run.spec, step.placement.ways);
      this.#limits.hold(step.run.spec);
      this.#scheduler.reserve(step.run.spec, step.placement);
      this.#running.push({ run: step.run, placement: step.placement });
      placed += 1;
    }
    return placed;
  }

  /** Finishes a random running run. */
  end(): void {
    const at = this.#random.between(0, this.#running.length - 1);
    const ended = this.#running[at];
    const last = this.#running.pop();
    if (ended === undefined || last === undefined) return;
    if (last !== ended) this.#running[at] = last;
    const { run, placement } = ended;
    this.#shares.release(run.spec.id);
    this.#limits.release(run.spec.id);
    this.#scheduler.unreserve(run.spec.id);
    this.#waiting.forget(run.spec.id);
    this.#offers.release(run.spec, placement);
  }
}

/** Replaces finished runs with queued ones. Returns the microseconds per placement and per submission. */
function measure(
  domains: number,
  queued: number,
): { readonly decisionUs: number; readonly submissionUs: number } {
  const cluster = new Cluster(domains, Number(values.tenants), prng(Number(values.seed)));
  cluster.make(queued + WARM_UP + DECISIONS + domains * WAYS);
  const begun = cpuMs();
  cluster.submit(queued);
  const submissionUs = ((cpuMs() - begun) * 1000) / queued;
  cluster.submit(cluster.plan());
  const decide = (count: number): number => {
    const from = cpuMs();
    for (let placed = 0; placed < count;) {
      cluster.end();
      const started = cluster.plan();
      placed += started;
      cluster.submit(started);
    }
    return ((cpuMs() - from) * 1000) / count;
  };
  decide(WARM_UP);
  return { decisionUs: decide(DECISIONS), submissionUs };
}

const rows = values.domains.split(',').flatMap((domains) =>
  values.queued.split(',').map((queued) => {
    const count = Number(domains);
    const waiting = Number(queued);
    return { domains: count, queued: waiting, ...measure(count, waiting) };
  }),
);
console.log('domains   queued   a decision   decisions/s   a submission');
for (const { domains, queued, decisionUs, submissionUs } of rows) {
  const cells = [
    String(domains).padStart(7),
    String(queued).padStart(8),
    `${decisionUs.toFixed(1)} µs`.padStart(12),
    String(Math.round(1e6 / decisionUs)).padStart(13),
    `${submissionUs.toFixed(1)} µs`.padStart(14),
  ];
  console.log(cells.join(' '));
}
if (values.json !== undefined) await writeFile(values.json, `${JSON.stringify(rows, null, 2)}\n`);
