/**
 * Errors in the form that AWS SDKs parse. SDKs retry 429 and 5xx by themselves, so a synchronous call gets those
 * statuses only if the call has certainly not started.
 */
import { ApiError, type ApiErrorCode } from '../errors.ts';

/** The internal path of requests to STS, whose errors are XML. */
export const STS_PATH = '/2011-06-15/sts';

function stsError(code: string, message: string): string {
  const text = message.replace(/[<>&]/g, (character) => `&#${character.charCodeAt(0)};`);
  return `<ErrorResponse><Error><Type>Sender</Type><Code>${code}</Code><Message>${text}</Message></Error></ErrorResponse>`;
}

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

export function lambdaErrorOf(
  { code, message, statusCode, headers }: ApiError,
  isSts = false,
): { readonly status: number; readonly headers: ApiError['headers']; readonly body: string } {
  const [usual, general] = AWS_ERRORS[code] ?? [statusCode, 'ServiceException'];
  const type = headers['x-amzn-errortype'] ?? general;
  const status = type === 'PreconditionFailedException' ? 412 : usual;
  if (isSts)
    return { status, headers: { ...headers, 'content-type': 'text/xml' }, body: stsError(type, message) };
  return {
    status,
    headers: { 'x-amzn-errortype': type, ...headers, 'content-type': 'application/json; charset=utf-8' },
    body: JSON.stringify({ Type: status < 500 ? 'User' : 'Service', message }),
  };
}
