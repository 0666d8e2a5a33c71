/** The options that select where blobs are stored. */
import { BucketLocation, BucketUrl, QUORUM } from '../../../../protocols/schema/blob-storage.ts';
import { isValid } from '../../../../protocols/schema/check.ts';
import { fail, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import { parseSize, parseText, textOf } from '../values.ts';
import { type NodeOption, option } from './option.ts';
import { MIN_DISK_BYTES, TIB } from './parsers.ts';

// Error messages must not repeat the value, because it may contain credentials.

function parseStore(value: unknown): Outcome<string, string> {
  const text = textOf(value).replace(/\/+$/, '');
  return text === QUORUM || isValid(BucketUrl, text)
    ? succeed(text)
    : fail('expected quorum, or s3://BUCKET/PREFIX of at most 256 letters, digits and . _ = - /');
}

function parseEndpoint(value: unknown): Outcome<string, string> {
  const text = textOf(value);
  return URL.canParse(text) && isValid(BucketLocation.properties.endpoint, text)
    ? succeed(text)
    : fail('expected a URL such as https://s3.example.org, without credentials or a query');
}

export const BLOB_STORE_OPTIONS: readonly NodeOption[] = [
  option(
    'blobStore',
    'STORE',
    "where files are stored: s3://BUCKET/PREFIX, or quorum for the voters' disks; the cluster migrates once all voters agree",
    parseStore,
    { default: "the cluster's, initially quorum" },
  ),
  option('blobStoreEndpoint', 'URL', 'endpoint of an S3-compatible store', parseEndpoint, {
    default: 'AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL, else AWS',
  }),
  option('blobStoreRegion', 'REGION', 'region of the bucket', parseText('a region', 64), {
    default: 'AWS_REGION, the AWS profile, else us-east-1',
  }),
  option(
    'blobCacheBytes',
    'SIZE',
    'disk space for cached files while the cluster uses an S3 store',
    parseSize(MIN_DISK_BYTES, TIB),
  ),
];
