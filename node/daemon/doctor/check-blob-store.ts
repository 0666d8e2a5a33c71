/** Checks that the `--blob-store` bucket is accessible with the credentials of this process. */

import { QUORUM } from '../../../protocols/schema/blob-storage.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { systemRandom } from '../../base/os/adapters.ts';
import { Bucket } from '../../cluster/store/blobs/bucket.ts';
import { connectS3 } from '../../cluster/store/blobs/connect-s3.ts';
import { BucketCounters } from '../../cluster/store/blobs/statistics.ts';
import type { NodeConfig } from '../config/config.ts';
import { SILENT } from './check-isolation.ts';
import { type Finding, finding } from './finding.ts';

export async function checkBlobStore(config: NodeConfig, clock: Clock): Promise<readonly Finding[]> {
  const { blobStore: url, blobStoreEndpoint: endpoint, blobStoreRegion: region } = config;
  if (url === null || url === QUORUM) return [];
  const bucket = new Bucket(
    { url, endpoint, region, namespace: `doctor${systemRandom.id()}` },
    {
      connect: connectS3,
      blobStore: { put: () => Promise.reject(new Error('a probe fetches no blob')) },
      counters: new BucketCounters(),
      clock,
      random: systemRandom,
      logger: SILENT,
    },
  );
  const obstacle = await bucket.probe();
  bucket.close();
  const place = endpoint === null ? url : `${url} at ${endpoint}`;
  return [
    obstacle === null
      ? finding('blob-store', 'ok', `${place} can be written, listed, read and deleted from`)
      : finding('blob-store', 'failed', `${place}: ${obstacle}`),
  ];
}
