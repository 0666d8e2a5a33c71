/** Administration of the cluster: members, leadership and backups. */

import type { Member } from '../../../../protocols/schema/member.ts';
import type { Answer } from '../../../../protocols/schema/outcome.ts';
import type { ClusterView } from '../../../../protocols/schema/views.ts';
import type { ClusterBackend } from '../../rest/backend.ts';
import { openBackup } from '../backup.ts';
import { viewBlobStorage } from '../blob-storage-view.ts';
import { viewCluster } from '../cluster-view.ts';
import { setLogLevel } from '../log-level.ts';
import type { BackendDependencies } from './dependencies.ts';
import type { MasterAccess } from './master-access.ts';

export function clusterBackend(deps: BackendDependencies, access: MasterAccess): ClusterBackend {
  return {
    cluster(tenant = null): ClusterView {
      if (tenant === null) return viewCluster(deps);
      const master = deps.master();
      const warnings = [
        master?.triggers,
        master?.sources,
        master?.asyncEvents.deliveries,
        master?.budgets.workers,
      ].flatMap((each) => each?.healthWarning(tenant) ?? []);
      return viewCluster(deps, { tenant, warnings });
    },

    addWorker(host: string): Promise<Answer<Member>> {
      return access.run(() => deps.invite(host));
    },

    removeWorker: (id) => access.runAndPropagate((master) => master.remove(id)),
    drainWorker: (id, drained) => access.run((master) => master.drain(id, drained)),
    setLogLevel: (id, level) => access.run(() => setLogLevel(id, level, deps)),
    transferMaster: (to) => access.run(async (master) => master.leaderTransfer.begin(to)),
    backUp: (options) => access.run(() => openBackup(options, deps)),
    blobStorage: () => viewBlobStorage(deps),
    blobStatistics: deps.blobStatistics,
  };
}
