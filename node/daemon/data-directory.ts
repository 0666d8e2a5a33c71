/** Opens the contents of the data directory: the disk reserve, the Raft log, blobs and tokens. */

import { join } from 'node:path';
import { apiTokenHash } from '../../protocols/proof/token-keys.ts';
import type { Clock, Logger } from '../base/lib/ports.ts';
import { StartError } from '../base/lib/start-error.ts';
import { Ballast } from '../base/os/disk-ballast.ts';
import { DiskReserve } from '../base/os/disk-reserve.ts';
import { readSpace } from '../base/os/disk-space.ts';
import { makeDirectory } from '../base/os/make-directory.ts';
import { loadIdentity } from '../cluster/membership/cluster-identity.ts';
import {
  clearMissingLog,
  describeMissingLog,
  detectMissingLog,
  wasLogMissing,
} from '../cluster/membership/missing-log.ts';
import { loadToken } from '../cluster/membership/token.ts';
import { BlobStore } from '../cluster/store/blobs/blob-store.ts';
import { openPatientLogStore, type RetryingLogStore } from '../cluster/store/retrying-log-store.ts';
import { canMeasure } from '../worker/quota/disk-usage.ts';
import { DiskWatch } from '../worker/quota/disk-watch.ts';
import type { NodeConfig } from './config/config.ts';
import type { Context } from './context.ts';
import { loadApiToken, protectDirectory, protectToken } from './preflight.ts';

export interface Disk {
  readonly reserve: DiskReserve;
  readonly ballast: Ballast;
  readonly watch: DiskWatch | null;
}

/** Sets up the disk reserve. Call this before anything is written to the data directory. */
export async function openDisk(
  { dataDir, workDir, diskReserve, diskLimit, fileLimit }: NodeConfig,
  ports: { readonly clock: Clock; readonly onChange: () => void; readonly logger: Logger },
): Promise<Disk> {
  await makeDirectory(dataDir);
  // The users of runs must be able to reach a work directory inside it.
  if (!workDir?.startsWith(`${dataDir}/`)) await protectDirectory(dataDir);
  const parts = { ...ports, readSpace };
  const ballast = new Ballast({ path: join(dataDir, 'ballast') }, parts);
  await ballast.start();
  const reserve = new DiskReserve({ directory: dataDir, size: diskReserve }, { ...parts, ballast });
  const canWatch = await canMeasure();
  if (!canWatch)
    ports.logger.warn({}, 'disk usage of runs is not limited: find (findutils) does not work here');
  const watch = canWatch
    ? new DiskWatch({ bytes: diskLimit, files: fileLimit }, { ...parts, reserve })
    : null;
  return { reserve, ballast, watch };
}

interface DataDirectory {
  readonly store: RetryingLogStore;
  /** The join token, which only a node that is not yet a member needs. Null if there is none. */
  readonly token: string | null;
  /** The `apiTokenHash` of this node's own API token. */
  readonly apiToken: string;
  readonly blobStore: BlobStore;
}

export async function openDataDirectory(
  { config, options, system, clock, stack }: Context,
  { reserve, watch }: Disk,
  makeRoom: () => Promise<boolean>,
): Promise<DataDirectory> {
  const { logger } = options;
  if (await detectMissingLog(config.dataDir)) refuseToFound(config);
  // Open the log before the other contents, because it holds the lock on the data directory.
  const store = await openPatientLogStore({
    open: () => system.openLogStore({ directory: join(config.dataDir, 'log') }),
    onFull: () => void watch?.poll(),
    makeRoom,
    clock,
    logger: logger.child({ room: 'disk' }),
  });
  stack.defer(() => store.close());
  if (wasLogMissing(config.dataDir)) {
    if ((await loadIdentity(store)) === null) refuseToFound(config);
    else await clearMissingLog(config.dataDir);
  }
  const token = await readJoinToken(config, store, logger);
  const apiToken = await loadApiToken(apiTokenFile(config), config.apiTokenFile === null, system.random);
  await protectToken(apiTokenFile(config), 'API token', logger);
  const blobStore = stack.use(
    new BlobStore(
      { directory: join(config.dataDir, 'blobs') },
      {
        clock,
        random: system.random,
        logger: logger.child({ room: 'blobs' }),
        shortage: () => reserve.shortage,
      },
    ),
  );
  await blobStore.start();
  return { store, token, apiToken: apiTokenHash(apiToken), blobStore };
}

/**
 * Stops a node that lost its log from creating a new cluster. With --join, the existing cluster decides whether the
 * node may return.
 */
function refuseToFound({ join: targets, dataDir }: NodeConfig): void {
  if (targets.length === 0) throw new StartError('MEMBERSHIP', describeMissingLog(dataDir));
}

/**
 * Reads the token with which this node joins or is invited. A member is authenticated by its peer id, so it starts
 * even if the token file is missing or invalid.
 */
async function readJoinToken(
  { join: targets, tokenFile, dataDir }: NodeConfig,
  store: RetryingLogStore,
  logger: Logger,
): Promise<string | null> {
  const identity = await loadIdentity(store);
  const ownFile = join(dataDir, 'join-token');
  if (identity === null) {
    // Only a node that creates a cluster generates a token. A joining node's own token would not match the cluster's.
    const file = tokenFile ?? ownFile;
    const token = await loadToken(file, targets.length === 0 && tokenFile === null);
    if (!token.ok) throw new StartError('TOKEN', token.error.message);
    await protectToken(file, 'join token', logger);
    return token.value;
  }
  // A node that created a cluster may still join or be invited to another one, as long as its own is unused.
  for (const file of [tokenFile, ownFile]) {
    const token = file === null ? null : await loadToken(file, false);
    if (file === null || !token?.ok) continue;
    await protectToken(file, 'join token', logger);
    return token.value;
  }
  return null;
}

export const apiTokenFile = ({ apiTokenFile: given, dataDir }: NodeConfig): string =>
  given ?? join(dataDir, 'api-token');
