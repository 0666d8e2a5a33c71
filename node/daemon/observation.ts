/** Builds the observer of live work, and connects it to resctrl's counters, the model and the master. */

import type { Footprint, ReportedSample } from '../../protocols/schema/observation.ts';
import type { ChosenPartitions } from '../llc/choose-partitions.ts';
import type { PriorityPolicy } from '../worker/isolation/priority/types.ts';
import { correctedPolicy } from '../worker/observation/correction.ts';
import { Observer } from '../worker/observation/observer.ts';
import { SamplerThread } from '../worker/observation/sampler-thread.ts';
import type { Workload } from '../worker/workload.ts';
import type { ClusterParts } from './cluster.ts';
import type { Context } from './context.ts';
import type { SyncParts } from './sync.ts';

export function openObserver(
  { config, stack, ports, log }: Context,
  { consensus, mesh, host }: ClusterParts & SyncParts,
  { topology, counters }: ChosenPartitions,
): Observer {
  const logger = log('worker');
  // A lost sample is not sent again, because others follow.
  const report = (sample: ReportedSample): void => {
    logger.debug(sample, 'footprint sampled');
    const { leader } = consensus.status();
    if (leader !== null) void mesh.call(leader, { type: 'footprint-sample', ...sample });
  };
  const correct = ({ policy, domain }: Workload, footprint: Footprint): PriorityPolicy => {
    const cache = topology.domains.find(({ id }) => id === domain);
    return cache ? correctedPolicy(policy, footprint, host.predictObserved(footprint, cache)) : policy;
  };
  const sampler = stack.use(new SamplerThread({ logger }));
  if (counters) void stack.use(counters).sweep();
  const countCacheUse = counters?.count.bind(counters);
  const observer = new Observer({
    ...ports,
    isEnabled: () => config.observe,
    sampler,
    countCacheUse,
    report,
    correct,
  });
  stack.defer(() => observer.stop());
  return observer;
}
