/** The REST backend for this node itself: the master's location, the node's health, events and direct calls. */

import type { Duplex } from 'node:stream';
import { degradesCluster } from '../../../../protocols/schema/problem.ts';
import type { Cancel } from '../../../base/lib/ports.ts';
import type { NodeId } from '../../../cluster/consensus/types.ts';
import { REMOVED } from '../../../cluster/membership/membership.ts';
import type { Authority, LocalBackend } from '../../rest/backend.ts';
import type { BackendDependencies, BackendOptions } from './dependencies.ts';
import type { MasterAccess } from './master-access.ts';

const DRAINED = 'it is drained: it takes no runs until "fsched undrain"';

export function localBackend(
  options: BackendOptions,
  deps: BackendDependencies,
  access: MasterAccess,
): LocalBackend {
  const startedAtMs = deps.clock.monotonicMs();

  function whyNoMaster(): string {
    if (deps.isRemoved()) return REMOVED;
    if (deps.clusterId() === null) return 'this node has not joined its cluster yet; its log says why';
    return 'the cluster has no master right now; an election is in progress, or a majority of the voters is down';
  }

  async function openHttp(leader: NodeId): Promise<Duplex> {
    const outcome = await deps.mesh.openHttp(leader);
    if (outcome.ok) return outcome.value;
    throw new Error(`the master can't be reached: ${outcome.error.message}`);
  }

  return {
    authority(): Authority {
      if (deps.master()) return { kind: 'self' };
      const { leader, id } = deps.consensus.status();
      if (leader === null || leader === id || deps.isRemoved()) {
        return { kind: 'none', reason: whyNoMaster(), retryAfterSeconds: 1 };
      }
      return { kind: 'other', master: leader, open: () => openHttp(leader) };
    },

    onAuthority(listener: () => void): Cancel {
      const cancels = [deps.consensus.onChange(listener), deps.changed.on(listener)];
      return () => {
        for (const cancel of cancels) cancel();
      };
    },

    leads: () => access.leads(),

    staleMs(): number | null {
      return deps.master() ? 0 : deps.staleMs();
    },

    invoker: deps.invoker,
    events: deps.events,

    localHealth(): ReturnType<LocalBackend['localHealth']> {
      return {
        id: deps.mesh.id,
        name: options.name,
        version: options.version,
        consensus: deps.consensus.status(),
        objections: deps.consensus
          .violations()
          .map(({ peer, violation, count }) => ({ peer, objection: violation, count })),
        enforcement: deps.enforcement(),
        modelVersion: deps.host.info().version,
        removed: deps.isRemoved() ? (deps.removalAdvice?.() ?? REMOVED) : null,
        leaving: deps.shutdown() ?? (deps.stateStore.isDrained(deps.mesh.id) ? DRAINED : null),
        troubles: deps.ownProblems().filter(degradesCluster),
        limits: deps.limits?.() ?? null,
        room: deps.diskStatus(),
        starts: deps.starts(),
        uptimeSeconds: (deps.clock.monotonicMs() - startedAtMs) / 1000,
      };
    },
  };
}
