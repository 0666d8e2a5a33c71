/** Loads the S3 client only when a bucket is used. */
import type { ConnectObjectStore } from './object-store.ts';

/** Most clusters have no bucket, so the AWS SDK is loaded on first use. */
export const connectS3: ConnectObjectStore = async (address) =>
  (await import('./s3-client.ts')).openS3(address);
