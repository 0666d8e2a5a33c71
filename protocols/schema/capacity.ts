/**
 * Gossip messages: each node's capacity, and the master's digest of the cluster. They are only hints, and no decision
 * depends on them alone.
 */

import Type from 'typebox';
import { FeatureLevel } from './features.ts';
import {
  Attempt,
  amount,
  CpuModel,
  Cpus,
  DomainId,
  listOf,
  MAX_DOMAINS,
  MAX_WAYS,
  moment,
  NodeId,
  NodeLabels,
  name,
  nullable,
  oneOf,
  RunId,
  Sha256,
  sentence,
  Term,
  type Value,
  WayBytes,
  WayMask,
  Ways,
  whole,
} from './fields.ts';
import { Platforms } from './function.ts';
import { AnyCode, MAX_PROBLEM_LENGTH } from './problem.ts';
import { NodeOptions } from './restoration.ts';
import { MAX_OFFERED_INTERPRETERS, OfferedInterpreter } from './runtime-version.ts';
import { MAX_SHARED_WITH } from './tenant.ts';

export const Hold = oneOf(['partition', 'pool', 'counted'], {
  description:
    "How the run's ways are allocated (or emulated): a partition, which may be shared when ways are scarce; the shared pool; or accounting only.",
});
export type Hold = Value<typeof Hold>;

export const DomainMasks = Type.Object(
  {
    reserve: WayMask({ description: 'Ways reserved for processes outside fsched.' }),
    foreign: WayMask({ description: 'Ways allocated by other programs that use resctrl.' }),
    io: WayMask({ description: 'Ways shared with I/O devices.' }),
    pool: WayMask({ description: 'Ways of the shared pool; 0 while it has no runs.' }),
  },
  { description: 'Bit masks of the ways that belong to no single run. Bit n is way n.' },
);

export const DomainCapacity = Type.Object({
  id: DomainId,
  cpus: Cpus,
  ways: Ways,
  freeWays: whole({ maximum: MAX_WAYS }),
  wayBytes: WayBytes,
  l2Bytes: Type.Optional(whole({ description: 'Private L2 cache per core. Absent if unknown.' })),
  inclusive: Type.Optional(
    Type.Boolean({ description: 'Whether the cache keeps a copy of every line in L2. Absent if unknown.' }),
  ),
  cores: Type.Optional(
    whole({ minimum: 1, maximum: 0xffff, description: 'Physical cores. Absent if each CPU is a core.' }),
  ),
  masks: DomainMasks,
  minWays: whole({
    minimum: 1,
    maximum: MAX_WAYS,
    description: 'Minimum ways that the domain can allocate to a run.',
  }),
  partitions: Type.Optional(
    whole({
      description: 'Maximum simultaneous partitions, limited by CLOSIDs. Absent without cache allocation.',
    }),
  ),
  occupancyBytes: nullable(
    whole({ description: "Cache occupancy of the domain's runs. Null without cache monitoring." }),
  ),
  poolBandwidthPercent: nullable(
    whole({
      maximum: 100,
      description: 'Memory bandwidth limit of the shared pool; null without a limit or a pool.',
    }),
  ),
});
export type DomainCapacity = Value<typeof DomainCapacity>;

export const RunShare = Type.Object({
  runId: RunId,
  attempt: Attempt,
  domain: DomainId,
  ways: whole({ minimum: 1, maximum: MAX_WAYS, description: 'Ways accounted to the run.' }),
  hold: Hold,
  mask: nullable(WayMask({ description: 'Bit mask of the ways that the run can fill. Bit n is way n.' })),
  occupancyBytes: nullable(whole()),
  sensitive: Type.Boolean({
    description: 'Whether the run benefits from dedicated cache. If not, it uses the shared pool.',
  }),
  overcommitted: Type.Optional(
    Type.Boolean({
      description: 'True for a best-effort run that shares allocated ways and counts for none itself.',
    }),
  ),
  waiting: Type.Optional(
    Type.Boolean({ description: "True while the run's own processes use almost no CPU. Otherwise absent." }),
  ),
});
/** The cache resources that one run uses on its node. */
export type RunShare = Value<typeof RunShare>;

export const NodeEnforcement = oneOf(['enforced', 'emulated', 'unenforced'], {
  description: 'Whether the node enforces way allocations, emulates them, or only accounts for them.',
});
export type NodeEnforcement = Value<typeof NodeEnforcement>;

export const MAX_TROUBLES = 16;

/** The fields that describe a node's hardware, load and capabilities. */
export const machine = {
  version: name(64, { description: 'fsched version.' }),
  cpus: whole({ maximum: 0xffff }),
  cpuModel: CpuModel,
  memoryBytes: whole(),
  freeMemoryBytes: whole(),
  load1: amount({ description: 'One-minute load average.' }),
  enforcement: NodeEnforcement,
  profilers: listOf(name(64), 64, {
    description: 'Profilers available on the node, best first. Newer nodes may report other names.',
  }),
  modelVersion: nullable(
    whole({ description: 'Model version in use; 0 is the bundled model. Null if the node uses none.' }),
  ),
  takesRuns: Type.Boolean({
    description: 'Whether the node accepts runs. If not, its health warnings give the reason.',
  }),
  troubles: listOf(sentence({ maxLength: MAX_PROBLEM_LENGTH }), MAX_TROUBLES, {
    description: "Health warnings that need an operator's attention.",
  }),
};

const Flag = Type.Optional(Type.Literal(true));

/** What a node's sandbox cannot give functions, each with the cause. */
export const SandboxLacks = Type.Object({
  writableLayer: Type.Optional(sentence({ maxLength: 1024 })),
  privatePort: Type.Optional(sentence({ maxLength: 1024 })),
  networkRules: Type.Optional(sentence({ maxLength: 1024 })),
  /** The private port at which a function calls other functions. */
  calls: Type.Optional(sentence({ maxLength: 1024 })),
  /** Lambda layers at /opt. */
  opt: Type.Optional(sentence({ maxLength: 1024 })),
});
export type SandboxLacks = Value<typeof SandboxLacks>;

/** How far a node has followed the log. */
export const LogProgress = Type.Object({
  /** The last entry that is both on its disk and applied. */
  index: whole(),
  /** The snapshot chunks that it has downloaded or loaded since it started. The index stands still meanwhile. */
  chunks: whole(),
});
export type LogProgress = Value<typeof LogProgress>;

/** Many fields are optional, so that the notice of an outdated member can be read, and that member be named. */
export const CapacityNotice = Type.Refine(
  Type.Object(
    {
      node: NodeId,
      name: name(64),
      /**
       * Increases with each capacity message that the node gossips, and starts over when the daemon restarts. A new
       * `startedAtMs` reveals a restart.
       */
      sequence: whole(),
      startedAtMs: moment(),
      /** The time on the sender's clock. */
      atMs: Type.Optional(moment()),
      /** The highest feature level that the node supports. Absent at level 1. */
      featureLevel: Type.Optional(FeatureLevel),
      /** The largest memory limit that a run can have on the node. Null: unlimited. */
      mostMemoryBytes: Type.Optional(nullable(whole())),
      /** The labels that the operator gave the node. */
      labels: Type.Optional(NodeLabels),
      /** The common interpreters that the node lacks. */
      missingInterpreters: Type.Optional(listOf(name(32), 32)),
      /** The platform of each language runtime. */
      platforms: Type.Optional(Platforms),
      /** All interpreters on the node, with each language's default first. */
      interpreters: Type.Optional(listOf(OfferedInterpreter, MAX_OFFERED_INTERPRETERS)),
      /** Whether the node grants network access to functions that request it. */
      allowsNetwork: Type.Optional(Type.Boolean()),
      /** Whether functions that set no `network` are on the node's network. */
      sharesNetwork: Flag,
      /**
       * The node's `--share-with`, which limits the two fields above to some tenants. Absent if they hold for all
       * tenants: without a sandbox.
       */
      sharedWith: Type.Optional(listOf(name(128), MAX_SHARED_WITH)),
      sandboxLacks: Type.Optional(SandboxLacks),
      /** The node cannot make a sandbox, and so runs only trusted work. */
      trustedOnly: Flag,
      /**
       * The architecture of the container images that the node can run, such as amd64. Absent if it cannot run images.
       */
      imageArchitecture: Type.Optional(name(32)),
      /** The node's `--blob-store` setting. Absent if the option is not set. */
      blobStore: Type.Optional(name(512)),
      /** Present while the node is below its disk reserve. `takesCalls` is true if it still serves direct calls. */
      lowDisk: Type.Optional(Type.Object({ takesCalls: Type.Boolean() })),
      /** The free space above the reserve in the data directory. Absent below the reserve. */
      spareDiskBytes: Type.Optional(whole()),
      /** Always set. Masters up to 0.7.1 need it to reclaim all ways of best-effort runs. */
      reclaimsAllWays: Flag,
      /** Whether the node samples live work. */
      observes: Flag,
      logProgress: Type.Optional(LogProgress),
      /** For backups. */
      nodeOptions: Type.Optional(NodeOptions),
      ...machine,
      domains: listOf(DomainCapacity, MAX_DOMAINS),
      runs: listOf(RunShare, 65_536),
      /** The code of each of `troubles`. */
      troubleCodes: Type.Optional(listOf(AnyCode, MAX_TROUBLES)),
    },
    { 'x-expected': 'a capacity notice with unique domains and no more free ways than total ways' },
  ),
  ({ domains }) =>
    domains.every(({ freeWays, ways }) => freeWays <= ways) &&
    new Set(domains.map(({ id }) => id)).size === domains.length,
  () => 'must make sense',
);
/** A member's capacity, which it gossips on every change and as a heartbeat. */
export type CapacityNotice = Value<typeof CapacityNotice>;

export const TableVersions = Type.Object(
  {
    members: whole(),
    tasks: whole(),
    profiles: whole(),
    runs: whole(),
    models: whole(),
    observations: whole({ description: 'Number of changes to the recorded run times.' }),
  },
  { description: 'Number of changes to each replicated table.' },
);
/** Change counters, with which two nodes can cheaply compare their replicated state. */
export type TableVersions = Value<typeof TableVersions>;

export const TableChecksum = Type.Object(
  { number: whole(), sha256: Sha256 },
  { description: 'Checksum of the replicated state, taken every 10,000 changes.' },
);
export type TableChecksum = Value<typeof TableChecksum>;

export const ClusterDigest = Type.Object({
  term: Term,
  master: NodeId,
  commitIndex: whole(),
  versions: TableVersions,
  queued: whole(),
  running: whole(),
  /** A checksum of the replicated state. */
  checksum: Type.Optional(TableChecksum),
});
/** The master's summary of the cluster, which the master gossips to all members. */
export type ClusterDigest = Value<typeof ClusterDigest>;

export const Heartbeat = Type.Object({
  /** Whether the sender receives the heartbeats of all members. */
  receivesAll: Type.Boolean(),
  notice: Type.Optional(CapacityNotice),
  digest: Type.Optional(ClusterDigest),
});
