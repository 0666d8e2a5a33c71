/** Why an exchange over a stream failed. */
import { CodedError } from '../schema/outcome.ts';

export type WireErrorCode =
  /** The bytes violate the protocol. */
  | 'MALFORMED'
  /** A frame is longer than its protocol allows. */
  | 'TOO_LARGE'
  /** The peer closed the stream in the middle of a message. */
  | 'TRUNCATED'
  /** The connection under the stream was lost. */
  | 'CLOSED'
  /** The peer aborted the stream. If the peer had not sent a response yet, it refused the request. */
  | 'RESET'
  /** This end's time limit expired. */
  | 'TIMEOUT'
  /** The local caller cancelled the exchange. */
  | 'ABORTED';

export class WireError extends CodedError<WireErrorCode> {
  override readonly name = 'WireError';
}

/** Converts any error from a stream operation to a WireError. */
export function asWireError(cause: unknown): WireError {
  if (cause instanceof WireError) return cause;
  const error = cause instanceof Error ? cause : new Error(String(cause));
  if (error.name === 'StreamResetError')
    return new WireError('RESET', 'the peer reset the stream', { cause });
  return new WireError('CLOSED', error.message === '' ? 'the stream is closed' : error.message, { cause });
}
