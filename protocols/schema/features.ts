/**
 * Feature levels. A node ignores commands and fields that it does not know, so a feature may reach the log only once
 * every member supports it. The cluster's level is committed in the log and never decreases.
 */
import { whole } from './fields.ts';

/** The level of an empty log, and of a log from before there were levels. */
export const BASE_LEVEL = 1;
/**
 * The level of 0.7.0, the oldest release that can share a cluster with this build. Below it, a node only replays its
 * log, votes and raises the level, so only the state machine needs to know the features of earlier levels.
 */
export const OLDEST_LEVEL = 10;
/** The highest level that this build supports. */
export const SUPPORTED_LEVEL = 12;

export const FeatureLevel = whole({ minimum: BASE_LEVEL, maximum: 0xffff });

/** The level that introduced each feature, and the feature's title in error messages (a plural noun phrase). */
export const FEATURES = {
  keptSettings: { level: 11, title: 'records of the settings that a deploy keeps' },
  trustedCode: { level: 11, title: 'records of the code that an administrator deployed' },
  namesakes: { level: 11, title: 'deletions that leave nothing to a later function of the same name' },
  jointRestores: { level: 11, title: "restores of all of a function's volumes at once" },
  heldTriggers: { level: 11, title: 'triggers that wait for the promotion of a restored cluster' },
  unconfirmedTokens: { level: 11, title: 'tokens that need confirmation after a restore' },
  partialBackups: { level: 12, title: 'backups that are judged for each function' },
  storedSecrets: { level: 12, title: 'stored secrets' },
  stages: { level: 12, title: 'stages and previews' },
  releases: { level: 12, title: 'releases of projects' },
  startedRuns: { level: 12, title: 'records of the function that started a run' },
  removedHeaders: { level: 12, title: 'lines of _headers that remove a header' },
} as const;
export type Feature = keyof typeof FEATURES;

export const supports = (level: number, feature: Feature): boolean => level >= FEATURES[feature].level;

/** Returns the level that a message advertises for its node. */
export const advertisedLevel = (message: { readonly featureLevel?: number }): number =>
  message.featureLevel ?? BASE_LEVEL;

export const upgradeAdvice = (nodeLevel: number, clusterLevel: number): string =>
  clusterLevel < OLDEST_LEVEL
    ? 'the node runs a release before 0.7.0, which cannot share a cluster with later builds: upgrade all nodes to 0.7.0 first, or stop them all for this upgrade'
    : `the node supports feature level ${nodeLevel}, but the cluster is at level ${clusterLevel}; upgrade fsched on the node`;
