/** The configuration of a running node. Only the options in `LIVE_OPTIONS` can change without a restart. */
import { isDeepStrictEqual } from 'node:util';
import type { NodeConfig } from './config.ts';

/** These options are read on every use, so a new value takes effect immediately. */
export const LIVE_OPTIONS = [
  'rateLimit',
  'voters',
  'replaceVoterAfter',
  'serveStaleFor',
  'trustTokensFor',
  'queueLimit',
  'blobStore',
  'blobStoreEndpoint',
  'blobStoreRegion',
  'blobCacheBytes',
  'keepRuns',
  'keepRunsFor',
  'keepRunsBytes',
  'keepLogsFor',
  'keepLogsBytes',
  'runsInMemory',
  'timeLimitMs',
  'drainTimeout',
  'memoryLimit',
  'cpuLimit',
  'processLimit',
  'openFileLimit',
  'cacheTimeSharing',
  'observe',
  'logLevel',
] as const satisfies readonly (keyof NodeConfig)[];

export interface ConfigChanges {
  /** The options that changed, with their new values. */
  readonly changed: Partial<NodeConfig>;
  /** The changed options that take effect only after a restart. */
  readonly needRestart: readonly string[];
}

export class LiveConfig {
  /** This object is updated in place, so its holders always read the current values. */
  readonly current: NodeConfig;

  constructor(config: NodeConfig) {
    this.current = { ...config };
  }

  apply(next: NodeConfig): ConfigChanges {
    const keys = Object.keys(next) as (keyof NodeConfig)[];
    const differing = keys.filter((key) => !isDeepStrictEqual(next[key], this.current[key]));
    const isLive = (key: keyof NodeConfig): boolean => (LIVE_OPTIONS as readonly string[]).includes(key);
    const changed = Object.fromEntries(differing.filter(isLive).map((key) => [key, next[key]]));
    Object.assign(this.current, changed);
    return { changed, needRestart: differing.filter((key) => !isLive(key)) };
  }
}
