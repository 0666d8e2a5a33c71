/** The parts of the daemon that routes use. A route reads the state store, and changes it through the master. */

import type { ModelHost } from '../../../predictor/model-host.ts';
import type { Member } from '../../../protocols/schema/member.ts';
import type { Answer } from '../../../protocols/schema/outcome.ts';
import type { UncountedInvoker } from '../../calls/entries/urls/probe.ts';
import type { Principals } from '../../calls/http/principal.ts';
import type { DirectInvocations } from '../../calls/routing/activity.ts';
import type { NodeStatusCache } from '../../cluster/membership/node-status-cache.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { BlobStatistics } from '../../cluster/store/blobs/statistics.ts';
import type { RunHistory } from '../../cluster/store/history/run-history.ts';
import type { ClusterService } from './cluster-service.ts';
import type { EventFeed } from './events/event-log.ts';
import type { LocalNode } from './local-node.ts';
import type { MasterAccess } from './master-access.ts';
import type { RunReader } from './run-reader.ts';

/** A class without its private fields. */
type Public<T> = Pick<T, keyof T>;

export interface ApiServices {
  readonly stateStore: StateStore;
  readonly history: Pick<RunHistory, 'run'>;
  readonly statusCache: Pick<NodeStatusCache, 'get'>;
  readonly master: Public<MasterAccess>;
  readonly localNode: Public<LocalNode>;
  readonly cluster: Public<ClusterService>;
  readonly runReader: RunReader;
  readonly principals: Principals;
  readonly invoker: DirectInvocations & UncountedInvoker;
  readonly events: EventFeed;
  readonly modelHost: Pick<ModelHost, 'info'>;
  readonly blobStatistics: () => BlobStatistics;
  /** Asks the node at `host` to join this cluster. */
  readonly invite: (host: string) => Promise<Answer<Member>>;
  /** Says what these network rules give away. */
  readonly ruleWarnings: (rules: readonly string[]) => Promise<string[]>;
}
