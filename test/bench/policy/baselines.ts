/** The policies that fsched is compared with. All start runs in arrival order, and may use every cache way. */
import { clusterings, divideAmong } from '../research/sharing/policies/kpart.ts';
import { slowdownsIn } from './contention.ts';
import { CLOSIDS, type Job, type Server } from './scenarios.ts';
import type { Partition, Policy, PolicyFactory } from './simulate.ts';

type Class = Omit<Partition, 'domain'>;
type Divide = (jobs: readonly Job[], domain: number) => readonly Class[];
/**
 * Chooses a domain for the job from `open`, the domains with a free core sorted by load. Returns undefined if the job
 * must wait.
 */
type Choose = (job: Job, open: readonly Job[][]) => Job[] | undefined;

const isGuaranteed = (job: Job): boolean => job.maxSlowdown !== null;
const leastLoaded: Choose = (_job, open) => open[0];

function queueing(server: Server, divide: Divide, choose = leastLoaded): Policy {
  const domains = Array.from({ length: server.domains }, (): Job[] => []);
  const waiting = new Set<Job>();
  return {
    submit: (job) => void waiting.add(job),
    finish: (job) => {
      for (const jobs of domains) if (jobs.includes(job)) jobs.splice(jobs.indexOf(job), 1);
    },
    partitions: () => {
      for (const job of waiting) {
        const open = domains
          .filter(({ length }) => length < server.cores)
          .sort((a, b) => a.length - b.length);
        if (open.length === 0) break;
        if (choose(job, open)?.push(job)) waiting.delete(job);
      }
      return domains.flatMap((jobs, domain) => divide(jobs, domain).map((each) => ({ domain, ...each })));
    },
  };
}

export const noPartitions: PolicyFactory = (server) =>
  queueing(server, (jobs) => [{ jobs, ways: server.ways }]);

/**
 * Runs with a slowdown guarantee share one part of each LLC domain, and are balanced over the domains.
 * @param rest the ways of the other runs, if not half
 */
export const fixedSplit =
  (rest?: number): PolicyFactory =>
  (server) =>
    queueing(
      server,
      (jobs) => [
        { jobs: jobs.filter(isGuaranteed), ways: server.ways - (rest ?? server.ways >> 1) },
        { jobs: jobs.filter((job) => !isGuaranteed(job)), ways: rest ?? server.ways >> 1 },
      ],
      (job, open) =>
        isGuaranteed(job)
          ? open.toSorted((a, b) => a.filter(isGuaranteed).length - b.filter(isGuaranteed).length)[0]
          : open[0],
    );

/**
 * A run with a slowdown guarantee waits for an empty LLC domain. Other runs are packed together, so that some domains
 * stay empty.
 */
export const domainPerGuarantee: PolicyFactory = (server) =>
  queueing(
    server,
    (jobs) => [{ jobs, ways: server.ways }],
    (job, open) =>
      open.findLast((jobs) => (isGuaranteed(job) ? jobs.length === 0 : !jobs.some(isGuaranteed))),
  );

const KPART_PERIOD_MS = 1_000;

/**
 * Repartitions the cache every second from the true curves. Until the next repartitioning, a new run shares the
 * partition of the run with the closest miss rate.
 */
export const kpart: PolicyFactory = (server, clock) => {
  const plans = new Map<number, readonly Class[]>();
  clock.every(KPART_PERIOD_MS, () => plans.clear());
  const rate = ({ program }: Job): number => program.missRate(server.wayBytes);
  return queueing(server, (jobs, domain) => {
    if (jobs.length === 0) return [];
    const plan = plans.get(domain) ?? bestClustering(server, jobs);
    plans.set(domain, plan);
    const members = Map.groupBy(jobs, (job) => {
      const own = plan.findIndex((each) => each.jobs.includes(job));
      if (own >= 0) return own;
      const distances = plan.map((each) =>
        Math.min(...each.jobs.map((other) => Math.abs(rate(other) - rate(job)))),
      );
      return distances.indexOf(Math.min(...distances));
    });
    return plan.map(({ ways }, at) => ({ ways, jobs: members.get(at) ?? [] }));
  });
};

function bestClustering({ ways, wayBytes }: Server, jobs: readonly Job[]): readonly Class[] {
  const tenants = jobs.map(({ program: { missRate } }) => {
    const alone = Array.from({ length: ways }, (_, at) => missRate((at + 1) * wayBytes));
    return { workload: { alone, busy: 0, waiting: Float64Array.of(missRate(0)) } };
  });
  let best = { throughput: 0, classes: [] as Class[] };
  for (const clusters of clusterings(tenants)) {
    if (clusters.length > Math.min(ways, CLOSIDS)) continue;
    const classes = divideAmong(clusters, ways).map((each) => ({
      ways: each.ways,
      jobs: jobs.filter((_, at) => each.members.includes(at)),
    }));
    const throughput = classes
      .flatMap((each) =>
        slowdownsIn(
          each.jobs.map(({ program }) => program),
          each.ways * wayBytes,
          ways * wayBytes,
        ),
      )
      .reduce((sum, slowdown) => sum + 1 / slowdown, 0);
    if (throughput > best.throughput) best = { throughput, classes };
  }
  return best.classes;
}
