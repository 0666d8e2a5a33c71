/**
 * Errors in the form that AWS SDKs parse. SDKs retry 429 and 5xx by themselves, so a synchronous call gets those only if
 * it has certainly not started.
 */
import type { FastifyReply } from 'fastify';
import { ApiError, type ApiErrorCode } from '../errors.ts';

/** An error whose AWS name does not follow from its code. */
export class LambdaError extends ApiError {
  constructor(code: ApiErrorCode, type: string, message: string) {
    super(code, message, { 'x-amzn-errortype': type });
  }
}

const AWS_ERRORS: Partial<Record<ApiErrorCode, readonly [status: number, type: string]>> = {
  BAD_REQUEST: [400, 'InvalidParameterValueException'],
  UNPROCESSABLE: [400, 'InvalidParameterValueException'],
  FORBIDDEN: [403, 'AccessDeniedException'],
  NOT_FOUND: [404, 'ResourceNotFoundException'],
  EXPIRED: [404, 'ResourceNotFoundException'],
  CONFLICT: [409, 'ResourceConflictException'],
  TOO_LARGE: [413, 'RequestTooLargeException'],
  UNSUPPORTED_MEDIA_TYPE: [415, 'UnsupportedMediaTypeException'],
  QUEUE_FULL: [429, 'TooManyRequestsException'],
  RATE_LIMITED: [429, 'TooManyRequestsException'],
};

export function sendLambdaError(
  reply: FastifyReply,
  { code, message, statusCode, headers }: ApiError,
): FastifyReply {
  const [status, type] = AWS_ERRORS[code] ?? [statusCode, 'ServiceException'];
  return reply
    .code(status)
    .headers({ 'x-amzn-errortype': type, ...headers })
    .type('application/json')
    .send(JSON.stringify({ Type: status < 500 ? 'User' : 'Service', message }));
}
