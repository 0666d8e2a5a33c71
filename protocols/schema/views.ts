/** A node's view of itself and of its cluster, as REST and `fsched inspect` show it. */

import Type from 'typebox';
import { HeldAttempt } from './attempt.ts';
import { BlockState } from './budget.ts';
import {
  CapacityNotice,
  ClusterDigest,
  DomainCapacity,
  machine,
  RunShare,
  TableVersions,
} from './capacity.ts';
import { FeatureLevel } from './features.ts';
import {
  amount,
  ClusterId,
  InputSize,
  listOf,
  MAX_DOMAINS,
  MAX_MEMBERS,
  moment,
  NodeId,
  NodeLabels,
  name,
  nullable,
  oneOf,
  sentence,
  Term,
  type Value,
  Ways,
  whole,
} from './fields.ts';
import { LimitStatus } from './limits.ts';
import { Member } from './member.ts';
import { ListedProblem, MAX_LISTED_PROBLEMS } from './problem.ts';

export const DomainView = Type.Object({
  ...DomainCapacity.properties,
  runs: Type.Array(RunShare),
});
/** One LLC domain and its runs. */
export type DomainView = Value<typeof DomainView>;

export const CapacityView = Type.Object({
  ...machine,
  featureLevel: Type.Optional(FeatureLevel),
  labels: Type.Optional(NodeLabels),
  domains: listOf(DomainView, MAX_DOMAINS),
});
/** A node's capacity, with its runs grouped by LLC domain. */
export type CapacityView = Value<typeof CapacityView>;

export const MAX_DRAIN_OBSTACLES = 100;

const DrainProgress = Type.Object(
  {
    inProgress: Type.Boolean({ description: 'Whether work on the node is still ending or moving.' }),
    obstacles: listOf(sentence(), MAX_DRAIN_OBSTACLES, {
      description: 'The first functions that cannot run without the node, each with the reason.',
    }),
  },
  {
    description:
      'Present for a drained node, unless the token is bound to a tenant. The drain is complete when it is not in progress and has no obstacles.',
  },
);
export type DrainProgress = Value<typeof DrainProgress>;

export const MemberView = Type.Object({
  member: Member,
  role: oneOf(['master', 'voter', 'learner', 'worker'], {
    description:
      'Member role. A worker joined with a worker token and never votes. A learner can be promoted to voter.',
  }),
  host: sentence({ description: "Host or IP of the member's mesh address." }),
  alive: Type.Boolean(),
  lastHeardMs: nullable(
    amount({ description: "Time since the member's last heartbeat. Null if there was none." }),
  ),
  capacity: nullable(CapacityView),
  drained: Type.Optional(
    Type.Boolean({ description: 'A drained node accepts no new runs and transfers leadership.' }),
  ),
  drain: Type.Optional(DrainProgress),
  stalled: Type.Optional(
    Type.Boolean({
      description: 'True if the member is alive but has stopped storing the log. Otherwise absent.',
    }),
  ),
  runs: Type.Optional(whole({ description: 'Runs assigned to the member in the replicated state.' })),
  lag: Type.Optional(
    nullable(
      whole({
        description: 'Replication lag in log entries. Null if the member has not responded to the master.',
      }),
    ),
  ),
  reserved: Type.Optional(
    Type.Object(
      { cpus: amount(), memoryBytes: whole() },
      { description: 'Reserved for the runs and instances on the node.' },
    ),
  ),
  instances: Type.Optional(
    Type.Array(
      Type.Object({ id: Type.String(), taskId: Type.String(), tenant: Type.String(), state: BlockState }),
    ),
  ),
});
export type MemberView = Value<typeof MemberView>;

const ConsensusView = Type.Object({
  id: NodeId,
  role: oneOf(['follower', 'candidate', 'leader']),
  term: Term,
  leader: nullable(NodeId),
  ready: Type.Boolean(),
  commitIndex: whole(),
  appliedIndex: whole(),
  lastIndex: whole(),
  configuration: Type.Object({ voters: Type.Array(NodeId), learners: Type.Array(NodeId) }),
});
/** The Raft state of one node. */
export type ConsensusView = Value<typeof ConsensusView>;

export const ClusterView = Type.Object({
  clusterId: nullable(ClusterId),
  featureLevel: Type.Optional(FeatureLevel),
  consensus: ConsensusView,
  members: listOf(MemberView, MAX_MEMBERS),
  versions: TableVersions,
  queued: whole(),
  running: whole(),
  health: Type.Object({
    state: oneOf(['healthy', 'degraded']),
    reasons: Type.Array(
      sentence({
        description: 'Human-readable problem and remedy. The wording can change between releases.',
      }),
    ),
    problems: Type.Optional(
      listOf(ListedProblem, MAX_LISTED_PROBLEMS, {
        description:
          'The problems that the caller may see. If they do not fit, tenants take turns. Those of functions, schedules and domains do not change `state`.',
      }),
    ),
    omittedProblems: Type.Optional(whole({ description: 'The number of problems that did not fit.' })),
    tenantReasons: Type.Optional(
      Type.Array(sentence(), {
        description:
          "The reasons that concern the caller's own objects. Only for a token that is bound to a tenant.",
      }),
    ),
  }),
});
export type ClusterView = Value<typeof ClusterView>;

export const DriftView = Type.Object(
  {
    sinceMs: moment(),
    inputSize: InputSize,
    ways: Ways,
    beforeSeconds: amount({ description: 'Typical run time before the drift.' }),
    afterSeconds: amount(),
    message: sentence({ description: 'The detected change and its remedy.' }),
  },
  { description: "Drift of the task's run times from its profiles. Null if none was detected." },
);
export type DriftView = Value<typeof DriftView>;

const PeerView = Type.Object({
  id: NodeId,
  connected: Type.Boolean(),
  addresses: Type.Array(sentence()),
  remoteAddress: nullable(
    sentence({ description: 'Remote address of the open connection. Null if not connected.' }),
  ),
  rttMs: nullable(amount()),
  /** The monotonic time of the last protocol or gossip byte from the peer. Null if none has arrived. */
  lastHeardAtMs: nullable(amount()),
  /**
   * The number of dial attempts since the connection was lost, and the monotonic time of the next attempt. Null while
   * connected.
   */
  redial: nullable(Type.Object({ attempts: whole(), nextAtMs: amount() })),
});
/** The state of this node's connection to another member. */
export type PeerView = Value<typeof PeerView>;

const { sequence: ___, ...ownNotice } = CapacityNotice.properties;

export const Inspection = Type.Object({
  node: Type.Object({
    id: NodeId,
    name: name(64),
    version: name(64),
    mesh: Type.Array(sentence()),
    rest: sentence(),
  }),
  cluster: ClusterView,
  peers: listOf(PeerView, MAX_MEMBERS),
  capacity: Type.Object(ownNotice),
  held: Type.Array(HeldAttempt),
  limits: Type.Optional(LimitStatus),
  /** The tenants without network rules that share this machine's network with other tenants. */
  unconfinedTenants: Type.Optional(Type.Array(sentence())),
  digest: nullable(ClusterDigest),
  model: Type.Object({
    name: name(64),
    version: nullable(whole()),
    sha256: nullable(sentence()),
    description: sentence(),
    current: whole(),
    trouble: nullable(sentence()),
  }),
  tables: Type.Object({ versions: TableVersions, fingerprint: sentence() }),
});
/** One node's own view, which is available even without a master. */
export type Inspection = Value<typeof Inspection>;

export const CacheNeed = Type.Object(
  {
    ways: nullable(whole({ description: 'Ways that one process needs for max_slowdown. Null if unknown.' })),
    maxSlowdown: amount({
      description: "The requested slowdown target, else the function's, else the default.",
    }),
    targetUnreachable: Type.Boolean({
      description: 'True if no partition meets the target. The function then gets all allocatable ways.',
    }),
    widenedFrom: Type.Optional(
      whole({ description: 'The smaller need that was predicted, if measured times contradict it.' }),
    ),
    source: nullable(
      oneOf(['observation', 'benchmark', 'runs'], {
        description:
          'Origin of the curve: samples of live work, a benchmark, or the times of runs with enforced ways.',
      }),
    ),
    observed: nullable(
      Type.Object(
        {
          footprintBytes: whole(),
          samples: whole(),
          inputSize: whole(),
          times: Type.Optional(
            whole({
              description: 'The number of measured times that the curve was checked against, if any.',
            }),
          ),
          hugePages: Type.Optional(
            Type.Boolean({
              description: 'True if the footprint is mostly huge pages, which can inflate it.',
            }),
          ),
        },
        {
          description: 'The samples behind an observed curve, and the most memory that one of them touched.',
        },
      ),
    ),
    benchmarkOutdated: Type.Boolean({
      description: 'True if the benchmark is not used, because live work is heavier.',
    }),
    obstacle: nullable(
      oneOf(['too-few-samples', 'other-sizes', 'unreadable', 'not-observing'], {
        description: 'Why live work gives no curve. Null if there is a curve.',
      }),
    ),
    nextStep: Type.Optional(
      Type.String({ description: 'The most useful action for the owner, if there is one.' }),
    ),
    sensitivity: nullable(amount({ description: 'Slowdown beside heavy neighbours. Null if unknown.' })),
    pressure: nullable(amount({ description: 'Effect on neighbours, from 0 to 1. Null if unknown.' })),
  },
  { description: 'The predicted cache need and its origin.' },
);
export type CacheNeed = Value<typeof CacheNeed>;

export const WorkerCacheNeed = Type.Object({ processType: Type.String(), ...CacheNeed.properties });
export type WorkerCacheNeed = Value<typeof WorkerCacheNeed>;
