/** Converts stream and libp2p errors into the failures that the mesh returns to its callers. */
import type { ProofRefusal } from '../../../protocols/schema/messages.ts';
import { WireError, type WireErrorCode } from '../../../protocols/wire/error.ts';
import { isTokenFault, TOKEN_ADVICE } from '../../base/lib/token-advice.ts';
import type { JoinFailure, MeshFailure } from './types.ts';

const MESH_CODES: Readonly<Record<WireErrorCode, MeshFailure['code']>> = {
  TIMEOUT: 'TIMEOUT',
  RESET: 'REFUSED',
  ABORTED: 'STOPPED',
  // A peer that shuts down ends its streams, even in the middle of a message.
  CLOSED: 'UNREACHABLE',
  TRUNCATED: 'UNREACHABLE',
  MALFORMED: 'PROTOCOL',
  TOO_LARGE: 'PROTOCOL',
};

export function asMeshFailure(cause: unknown): MeshFailure {
  if (cause instanceof WireError) return { code: MESH_CODES[cause.code], message: cause.message };
  const error = asError(cause);
  switch (error.name) {
    case 'UnsupportedProtocolError':
      return { code: 'PROTOCOL', message: 'the peer runs a version that lacks this protocol' };
    case 'TooManyOutboundProtocolStreamsError':
      return { code: 'REFUSED', message: 'too many calls to this peer are in progress' };
    case 'StreamResetError':
      return { code: 'REFUSED', message: 'the peer refused: it may not know this node as a member yet' };
    default:
      return { code: 'UNREACHABLE', message: error.message };
  }
}

/** Converts an error from dialling `target` into a join failure. */
export function asDialFailure(target: string, cause: unknown): JoinFailure {
  const errors = flatten(cause);
  const hasErrorNamed = (...names: string[]) => errors.some(({ name }) => names.includes(name));
  const joinFailure = (code: JoinFailure['code'], message: string): JoinFailure => ({ code, message });
  // biome-ignore lint/plugin: The message is libp2p's.
  if (errors.some(({ message }) => /dial self/i.test(message)))
    return joinFailure('SELF', `${target} is this node itself; specify another node`);
  if (hasErrorNamed('UnexpectedPeerError', 'InvalidCryptoExchangeError'))
    return joinFailure('PROTOCOL', `the node at ${target} has a different peer id`);
  if (hasErrorNamed('EncryptionFailedError', 'MuxerUnavailableError')) {
    const advice = 'give the address of its mesh, not of its REST API';
    return joinFailure('PROTOCOL', `the service at ${target} is not an fsched node; ${advice}`);
  }
  if (hasErrorNamed('TimeoutError', 'AbortError'))
    return joinFailure('TIMEOUT', `${target} did not respond in time; check the address and the firewall`);
  const reason = errors.at(-1)?.message ?? 'no reason given';
  const advice = 'check that a node runs there and listens beyond loopback';
  return joinFailure('UNREACHABLE', `${target} can't be reached (${reason}); ${advice}`);
}

/** Converts an error that occurred after a successful dial into a join failure. */
export function asJoinFailure(target: string, cause: unknown): JoinFailure {
  const { code, message } = asMeshFailure(cause);
  switch (code) {
    case 'TIMEOUT':
      return { code, message: `${target} did not respond in time: ${message}` };
    case 'PROTOCOL':
      return { code, message: `${target} sent an incompatible response: ${message}` };
    default:
      return { code: 'UNREACHABLE', message: `the connection to ${target} was lost: ${message}` };
  }
}

export function forbidden(target: string): JoinFailure {
  return {
    code: 'FORBIDDEN',
    message: `${target} is a blocked address (loopback, link-local, multicast or cloud metadata); to allow it, start this node with --allow-dial and its network`,
  };
}

/** Converts a rejected proof into a join failure, for the joining or the inviting node. */
export function asRefusal(target: string, code: ProofRefusal): JoinFailure {
  if (isTokenFault(code)) return { code, message: `${target} refused: ${TOKEN_ADVICE[code]}` };
  switch (code) {
    case 'BANNED':
      return banned(target);
    case 'NOT_READY':
      return { code, message: `${target} has not caught up with its cluster yet; try again in a moment` };
    case 'NO_TOKEN':
      return {
        code,
        message: `${target} has no join token of this cluster; create one with: fsched token create --join, and start the node with --token-file`,
      };
    default:
      return {
        code,
        message: `${target} doesn't know this join token; create one on a member with: fsched token create --join, and pass its file with --token-file`,
      };
  }
}

/** The failure of a node that tries to join without a join token. */
export const NO_TOKEN: JoinFailure = {
  code: 'NO_TOKEN',
  message:
    'its cluster does not count this node as a member yet, and it has no join token; create one on a member with: fsched token create --join, and start this node with --token-file',
};

/** The message for a node that presented its node key instead of a join token, and was rejected. */
export const rejectedKeyMessage = (target: string): string =>
  `${target} doesn't know the key of this data directory as a member's; name a file with a join token with --token-file`;

export function banned(target: string): JoinFailure {
  return {
    code: 'BANNED',
    message: `${target} refused this node: too many unauthenticated peers are connecting to it; try again in a moment`,
  };
}

function flatten(cause: unknown): Error[] {
  if (cause instanceof AggregateError) return cause.errors.flatMap(flatten);
  const error = asError(cause);
  return error.cause === undefined ? [error] : [error, ...flatten(error.cause)];
}

/** Converts a rejection to an Error, because libp2p can also reject with the event that ended a stream. */
function asError(cause: unknown): Error {
  if (cause instanceof Error) return cause;
  if (!(cause instanceof Event)) return new Error(String(cause));
  return 'error' in cause && cause.error instanceof Error ? cause.error : new Error('it was closed');
}
