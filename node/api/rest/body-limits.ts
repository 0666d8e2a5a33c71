/** The size limits of request bodies. Each refusal names the limit that applies to the request, and a remedy. */
import type { IncomingMessage } from 'node:http';
import type { FastifyRequest } from 'fastify';
import { ApiError } from '../../calls/http/errors.ts';
import type { RestOptions } from '../../calls/http/options.ts';
import { MAX_SECRETS_JSON_BYTES } from './schemas/secrets.ts';

/** The allowance for boundaries, part headers and fields, in addition to the file. */
const FORM_OVERHEAD_BYTES = 64 * 1024 + MAX_SECRETS_JSON_BYTES;

const isFileUpload = (url = ''): boolean => /^\/files\/?(\?|$)/.test(url);

/** Whether the request's Content-Length exceeds the limit of an upload, which applies to every route. */
export function isOversized({ url, headers }: IncomingMessage, options: RestOptions): boolean {
  const limit = isFileUpload(url) ? options.maxFileBytes : options.maxUploadBytes + FORM_OVERHEAD_BYTES;
  return Number(headers['content-length'] ?? 0) > limit;
}

/** The error for a request that `isOversized`. It names the route's own limit, if that is lower. */
export function oversized(request: FastifyRequest, { maxFileBytes, maxUploadBytes }: RestOptions): ApiError {
  const { url, bodyLimit, config } = request.routeOptions;
  if (isFileUpload(request.url)) return uploadTooLarge('file', maxFileBytes, '--max-file-bytes');
  const isUpload = url === '/controller/task/new';
  if (isUpload || (config.signedBody?.maxBytes ?? bodyLimit) > maxUploadBytes)
    return uploadTooLarge(isUpload ? 'file' : 'request', maxUploadBytes);
  return config.signedBody?.tooLarge() ?? jsonTooLarge(request);
}

export const uploadTooLarge = (
  what: 'file' | 'request',
  limit: number,
  option = '--max-upload-bytes',
): ApiError =>
  new ApiError(
    'TOO_LARGE',
    `the ${what} is larger than ${limit} bytes, this node's limit: send a smaller ${what}, or raise ${option}`,
  );

/** The error for a JSON body above its route's limit. */
export function jsonTooLarge(request: FastifyRequest): ApiError {
  const { bodyLimit, config } = request.routeOptions;
  const usual = `the JSON body is larger than the limit of ${bodyLimit} bytes; split the request, or upload large data with POST /files`;
  return config.tooLarge?.(request) ?? new ApiError('TOO_LARGE', usual);
}
