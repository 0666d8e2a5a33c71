/** What the REST backend needs from the rest of the daemon. */

import type { ModelHost } from '../../../../predictor/model-host.ts';
import type { BlobTransferStore } from '../../../../protocols/blob/index.ts';
import type { LimitStatus } from '../../../../protocols/schema/limits.ts';
import type { Member } from '../../../../protocols/schema/member.ts';
import type { Answer } from '../../../../protocols/schema/outcome.ts';
import type { Problem } from '../../../../protocols/schema/problem.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import type { Signal } from '../../../base/lib/signal.ts';
import type { DiskStatus } from '../../../base/os/disk-space.ts';
import type { UncountedInvoker } from '../../../calls/entries/urls/probe.ts';
import type { DirectInvocations } from '../../../calls/routing/activity.ts';
import type { Consensus } from '../../../cluster/consensus/types.ts';
import type { Mesh } from '../../../cluster/mesh/types.ts';
import type { StateStore } from '../../../cluster/state/state-store.ts';
import type { ApplyResult } from '../../../cluster/state/types.ts';
import type { BlobSync } from '../../../cluster/store/blobs/blob-sync.ts';
import type { RunHistory } from '../../../cluster/store/history/run-history.ts';
import type { Master } from '../../../master/master.ts';
import type { BlobStatistics, EventFeed } from '../../rest/backend.ts';
import type { BackupDependencies } from '../backup.ts';
import type { ClusterViewDependencies } from '../cluster-view.ts';
import type { RunWatch } from '../run-watch.ts';
import type { TokenAuthenticator } from '../token-auth.ts';

export interface BackendOptions {
  readonly name: string;
  readonly version: string;
}

export interface BackendDependencies extends ClusterViewDependencies, Pick<BackupDependencies, 'logger'> {
  readonly master: () => Master | null;
  /** Signals that this node has become master or stopped being master. The signal may also fire for other reasons. */
  readonly changed: Pick<Signal, 'on'>;
  readonly consensus: Pick<
    Consensus<ApplyResult>,
    'status' | 'onChange' | 'violations' | 'confirmLeadership'
  >;
  readonly stateStore: StateStore;
  readonly history: RunHistory;
  readonly mesh: Pick<Mesh, 'id' | 'peers' | 'duplicatePeers' | 'openHttp' | 'join' | 'call'>;
  readonly blobStore: Pick<BlobTransferStore, 'open'>;
  readonly blobSync: BlobSync;
  readonly blobStatistics: () => BlobStatistics;
  readonly watch: RunWatch;
  readonly events: EventFeed;
  readonly invoker: DirectInvocations & UncountedInvoker;
  readonly host: ModelHost;
  readonly authenticator: Pick<TokenAuthenticator, 'bearer' | 'accessKey' | 'nodePrincipal'>;
  readonly ruleWarnings: (rules: readonly string[]) => Promise<string[]>;
  readonly isRemoved: () => boolean;
  readonly removalAdvice?: () => string;
  /** Upper bound on how far the local state lags behind the committed log, or null if that is unknown. */
  readonly staleMs: () => number | null;
  /** Describes the graceful shutdown or this node's stall while either lasts. Otherwise null. */
  readonly shutdown: () => string | null;
  readonly ownProblems: () => readonly Problem[];
  readonly limits?: () => LimitStatus | null;
  /** Free space on the node's disk, or null until it has been measured. */
  readonly diskStatus: () => DiskStatus | null;
  /** Numbers of cold and warm starts on this node. */
  readonly starts: () => Readonly<Record<'cold' | 'warm', number>>;
  /** How this node enforces cache partitions. */
  readonly enforcement: () => string;
  readonly invite: (host: string) => Promise<Answer<Member>>;
  readonly clock: Clock;
}
