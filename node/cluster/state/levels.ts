/** The feature levels that decide how the state machine replays a log. */
import { FEATURES, type Feature } from '../../../protocols/schema/features.ts';

/** Every running cluster has these features, but its log may begin without them. */
const EARLIER = {
  runHistory: 2,
  triggers: 3,
  routes: 4,
  projects: 4,
  defaultUsage: 4,
  runtimeVersions: 4,
  images: 4,
  buildProxy: 4,
  blobStores: 4,
  aliases: 4,
  lambdaManagement: 4,
  runtimeRevisions: 5,
  domains: 5,
  eventSources: 5,
  reusedTenantNames: 6,
  clockSteps: 6,
  eventOutcomes: 7,
  tenantShares: 7,
  volumes: 7,
  scheduledBackups: 8,
  volumeHistory: 8,
  timesByWidth: 8,
  certificates: 8,
  restoredClusters: 9,
  tenantReferences: 9,
  ownedRecords: 10,
  daemonRules: 10,
} as const;

export type ReplayedFeature = Feature | keyof typeof EARLIER;

const LEVELS = new Map([
  ...Object.entries(EARLIER),
  ...Object.entries(FEATURES).map(([feature, { level }]) => [feature, level] as const),
]);

export const hasFeature = (level: number, feature: ReplayedFeature): boolean =>
  level >= (LEVELS.get(feature) ?? Number.POSITIVE_INFINITY);
