/** Violated invariants of the consensus module. Expected failures are returned as values (`ProposalFailure`). */
import { CodedError } from '../../../protocols/schema/outcome.ts';

export type ConsensusErrorCode =
  /** The log contradicts itself or what was committed. Nothing may be acknowledged any more. */
  | 'CORRUPT'
  /** A command is larger than `maxEntryBytes`. */
  | 'TOO_LARGE'
  /** `bootstrap` was called on a log that is not empty. */
  | 'NOT_EMPTY'
  /** Called in the wrong lifecycle phase, for example before `start`. */
  | 'MISUSE';

export class ConsensusError extends CodedError<ConsensusErrorCode> {
  override readonly name = 'ConsensusError';
}
