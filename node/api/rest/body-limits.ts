/** The size limits of request bodies. Each refusal names the limit that applies to the request, and a remedy. */
import type { FastifyRequest } from 'fastify';
import { ApiError } from '../../calls/http/errors.ts';
import type { RestOptions } from '../../calls/http/options.ts';
import { isFileUpload } from '../../calls/http/request-target.ts';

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
