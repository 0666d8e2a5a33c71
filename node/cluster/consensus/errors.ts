/** Violated invariants of the consensus module. Expected failures are returned as values (`ProposalFailure`). */
export type ConsensusErrorCode =
  /** The log contradicts itself or what was committed. Nothing may be acknowledged any more. */
  | 'CORRUPT'
  /** A command is larger than `maxEntryBytes`. */
  | 'TOO_LARGE'
  /** `bootstrap` was called on a log that is not empty. */
  | 'NOT_EMPTY'
  /** Called in the wrong lifecycle phase, for example before `start`. */
  | 'MISUSE';

export class ConsensusError extends Error {
  readonly code: ConsensusErrorCode;

  constructor(code: ConsensusErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = 'ConsensusError';
    this.code = code;
  }
}
