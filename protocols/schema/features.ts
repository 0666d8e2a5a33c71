/**
 * Feature levels. A node ignores commands and fields that it does not know, so a feature may reach the log only once
 * every member supports it. The cluster's level is committed in the log and never decreases.
 */
import { whole } from './fields.ts';

/**
 * The feature level of the release built from commit 6155459, whose nodes do not advertise a level. Earlier releases
 * use another wire format and cannot connect.
 */
export const BASE_LEVEL = 1;
/** The highest level that this build supports. */
export const SUPPORTED_LEVEL = 12;

export const FeatureLevel = whole({ minimum: BASE_LEVEL, maximum: 0xffff });

/** The level that introduced each feature, and the feature's title in error messages (a plural noun phrase). */
export const FEATURES = {
  tenantNames: { level: 2, title: 'per-tenant names' },
  arrays: { level: 2, title: 'arrays' },
  cacheHierarchy: { level: 3, title: 'profiles with reuse distances, an L2 or warm handler calls' },
  functions: { level: 2, title: 'deployed functions, run files and per-function settings' },
  runHistory: { level: 2, title: 'archived runs, attempt records and per-tenant retention' },
  fractionalCpus: { level: 3, title: 'fractional CPUs' },
  pipelining: { level: 3, title: 'pipelined dispatches' },
  instances: { level: 3, title: 'resident instances and direct invocations' },
  runOptions: { level: 3, title: 'run options on schedules' },
  triggers: { level: 3, title: 'queue triggers' },
  lambda: { level: 3, title: 'AWS access keys, Lambda bootstraps and function URLs' },
  cachePlacement: { level: 3, title: 'shared best-effort partitions and way choices per placement' },
  reasonCodes: { level: 3, title: 'placement reason codes' },
  routes: { level: 4, title: 'HTTP routes, and CORS and payload settings of function URLs' },
  projects: { level: 4, title: 'projects, and schedules with a rate' },
  projectBuilds: { level: 4, title: 'workspaces, newer dependency formats and the provided AWS SDK' },
  budgets: { level: 4, title: 'process budgets and measured CPU' },
  defaultUsage: { level: 4, title: 'usage accounts in a cluster without tenants' },
  unsizedProfiles: { level: 4, title: 'benchmarks without an input size' },
  runtimeVersions: { level: 4, title: 'runtime versions and Java handlers' },
  verifiedDeploys: { level: 4, title: 'verified deploys' },
  secretVariables: { level: 4, title: 'secret variables' },
  callGuarantees: { level: 4, title: 'slowdown targets for direct calls' },
  streaming: { level: 4, title: 'streamed calls' },
  servers: { level: 4, title: 'web servers' },
  images: { level: 4, title: 'container images' },
  buildProxy: { level: 4, title: 'proxied builds by default' },
  blobStores: { level: 4, title: 'S3 stores' },
  aliases: { level: 4, title: 'aliases' },
  lambdaManagement: { level: 4, title: "operations of Lambda's management API" },
  storedImages: { level: 5, title: 'stored image layers' },
  runtimeRevisions: { level: 5, title: 'runtime revisions' },
  buildCommands: { level: 5, title: 'build commands and retained builds' },
  clientAddresses: { level: 5, title: "clients' addresses in the audit log" },
  callLinks: { level: 5, title: 'calls between the gateways of different nodes' },
  layers: { level: 5, title: 'layers at /opt' },
  projectUrls: { level: 5, title: 'URLs that follow an alias, and stage variables' },
  conditionalChanges: { level: 5, title: 'conditional changes of functions' },
  authorizers: { level: 5, title: 'authorizers' },
  domains: { level: 5, title: 'custom domains' },
  eventSources: { level: 5, title: 'event sources' },
  oneOffCommands: { level: 5, title: 'release commands and one-off commands' },
  keySetUrls: { level: 6, title: 'authorizers with jwks_uri or header_claims' },
  reusedTenantNames: { level: 6, title: 'new tenants with the name of a deleted tenant that left data' },
  interference: { level: 6, title: 'benchmarks beside neighbours' },
  runtimeFallbacks: { level: 6, title: 'functions of runtime revision 4' },
  ejections: { level: 6, title: 'ejections of nodes on which a function fails' },
  clockSteps: { level: 6, title: 'repairs after a step of the clock' },
  kafkaOptions: { level: 6, title: 'Kafka triggers with a start time, bisection or a client certificate' },
  asyncEvents: { level: 6, title: 'settings of asynchronous events, replays and large durable events' },
  backgroundWork: { level: 6, title: 'workers, always-on instances and health paths' },
  workHealth: { level: 7, title: 'health reports of workers and runs, and rolling deploys of workers' },
  eventOutcomes: { level: 7, title: 'events that outlive their version, and ages that only expire events' },
  tenantShares: { level: 7, title: "tenants' shares of the cluster's limits" },
  observations: { level: 7, title: 'predictions from observations of live work' },
  staticSites: { level: 7, title: 'static sites' },
  reloads: { level: 7, title: 'loading functions again after a restart' },
  volumes: { level: 7, title: 'volumes' },
  scheduledBackups: { level: 8, title: 'scheduled backups' },
  volumeHistory: { level: 8, title: 'checks that a volume has not gone back in time' },
  currentEvents: { level: 8, title: 'events that run on the version that has the volume' },
  timesByWidth: { level: 8, title: 'run times that are kept for each number of ways' },
  serverPorts: { level: 8, title: "warnings of a server's unreachable ports" },
  heartbeats: { level: 8, title: 'heartbeats without gossip' },
  hugePages: { level: 8, title: 'observations that name huge pages' },
  networkRules: { level: 8, title: "tenants' network rules" },
  functionIdentity: { level: 8, title: 'calls between functions' },
  invokeTokens: { level: 8, title: 'tokens with the scope invoke' },
  deployTokens: { level: 8, title: 'tokens with the scope deploy' },
  cpuUsage: { level: 8, title: "tenants' CPU time and memory" },
  scheduledCommands: { level: 8, title: 'scheduled commands' },
  notifications: { level: 8, title: 'webhooks for problems and heartbeats' },
  certificates: { level: 8, title: 'automatic certificates' },
  restoredClusters: { level: 9, title: 'records of restored clusters' },
  tenantReferences: { level: 9, title: 'permissions that end with the tenant that they name' },
  memberAddresses: { level: 9, title: 'lists of all addresses of a member' },
  answeredStarts: { level: 9, title: 'records of the detected start that last answered' },
  problemCodes: { level: 10, title: 'notifications about domains, the quorum and nodes of the same name' },
  cacheMoves: { level: 10, title: 'moves of functions to nodes that suit their cache need' },
  stopHandovers: { level: 10, title: 'calls on a stopping node until its functions have loaded elsewhere' },
  ownedRecords: { level: 10, title: 'the refusal of writes that arrive after the deletion of their tenant' },
  wildcardRules: { level: 10, title: 'wildcards in network rules' },
  daemonRules: { level: 10, title: "network rules for the daemon's connections" },
  fetchHandlers: { level: 10, title: 'Fetch handlers' },
  gunicornTimeouts: { level: 10, title: "warnings of a running gunicorn's timeout" },
  sealedAddresses: { level: 10, title: 'encrypted addresses of chat webhooks' },
  keptSettings: { level: 11, title: 'records of the settings that a deploy keeps' },
  trustedCode: { level: 11, title: 'records of the code that an administrator deployed' },
  namesakes: { level: 11, title: 'deletions that leave nothing to a later function of the same name' },
  jointRestores: { level: 11, title: "restores of all of a function's volumes at once" },
  heldTriggers: { level: 11, title: 'triggers that wait for the promotion of a restored cluster' },
  unconfirmedTokens: { level: 11, title: 'tokens that need confirmation after a restore' },
  partialBackups: { level: 12, title: 'backups that are judged for each function' },
} as const;
export type Feature = keyof typeof FEATURES;

export const supports = (level: number, feature: Feature): boolean => level >= FEATURES[feature].level;

/** Returns the level that a message advertises for its node. */
export const advertisedLevel = (message: { readonly featureLevel?: number }): number =>
  message.featureLevel ?? BASE_LEVEL;

export const upgradeAdvice = (nodeLevel: number, clusterLevel: number): string =>
  `the node supports feature level ${nodeLevel}, but the cluster is at level ${clusterLevel}; upgrade fsched on the node`;

/**
 * Feature flags for masters built from commit 6155459. Such a master disables a feature unless every member gossips
 * that feature's flag. Never add to this list.
 */
export const LEGACY_FLAGS = Object.freeze({
  keepsBandwidth: true,
  keepsCurves: true,
  keepsFootprints: true,
  keepsUnfit: true,
  keepsDeaths: true,
  keepsLimits: true,
  keepsTenants: true,
  keepsCancelled: true,
  keepsSpareWays: true,
  keepsNeeds: true,
  keepsYields: true,
  keepsRaces: true,
  keepsFanIn: true,
  keepsPreferences: true,
  keepsReasons: true,
  keepsTraces: true,
  keepsSchedules: true,
  keepsWebhooks: true,
} as const);
