/** Encodes and proposes the master's commands, and maps failed proposals to API errors. */

import type { Command } from '../../protocols/schema/command.ts';
import { type ApiFailure, fail, type Outcome } from '../../protocols/schema/outcome.ts';
import { WireError } from '../../protocols/wire/error.ts';
import type { Clock, Logger } from '../base/lib/ports.ts';
import type { Consensus, ProposalFailure } from '../cluster/consensus/types.ts';
import { encodeCommand } from '../cluster/state/commands.ts';
import type { StateStore } from '../cluster/state/state-store.ts';
import type { ApplyResult } from '../cluster/state/types.ts';
import { unknownTenant } from './access/tenants.ts';

/** A command never reaches the log if it violates its schema (`INVALID`), or if a guard forbids it (`REFUSED`). */
export type ProposeFailure =
  | ProposalFailure
  | { readonly code: 'INVALID'; readonly reason: string }
  | { readonly code: 'REFUSED'; readonly failure: ApiFailure }
  | { readonly code: 'NO_TENANT'; readonly tenant: string };
/**
 * Proposes a command. An invalid command returns a failure instead of throwing, because its content may come from
 * another node.
 */
export type Propose = (command: Command) => Promise<Outcome<ApplyResult, ProposeFailure>>;

/** What a service needs to change the replicated state. */
export interface ProposerDependencies {
  readonly stateStore: StateStore;
  readonly propose: Propose;
  readonly clock: Clock;
}

export function proposeTo(
  consensus: Pick<Consensus<ApplyResult>, 'propose'>,
  { logger }: { readonly logger: Logger },
): Propose {
  return async (command) => {
    let entry: Uint8Array;
    try {
      entry = encodeCommand(command);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      logger.error({ command: command.type, reason: error.message }, 'command refused');
      return fail({ code: 'INVALID', reason: error.message });
    }
    const outcome = await consensus.propose(entry);
    if (!outcome.ok) return outcome;
    const { result } = outcome.value;
    return !result.ok && result.code === 'NO_TENANT' ? fail(result) : { ok: true, value: result };
  };
}

/** The API error for a proposal that changed nothing, or whose outcome is unknown. */
export function unavailable(failure: ProposeFailure): { readonly ok: false; readonly error: ApiFailure } {
  const retryAfterSeconds = 1;
  switch (failure.code) {
    case 'BUSY':
      return fail({
        code: 'UNAVAILABLE',
        message: 'too many changes are waiting for a quorum to store them; try again in a moment',
        retryAfterSeconds,
      });
    case 'NO_TENANT':
      return unknownTenant(failure.tenant);
    case 'REFUSED':
      return fail(failure.failure);
    case 'INVALID':
      return fail({ code: 'UNPROCESSABLE', message: `the request can't be recorded: ${failure.reason}` });
    case 'INVALID_CHANGE':
      return fail({ code: 'CONFLICT', message: `the membership can't change now: ${failure.reason}` });
    case 'UNKNOWN':
      return fail({
        code: 'NO_MASTER',
        message:
          'the master changed before this was confirmed, so it may or may not have happened; ' +
          'retry with the same Idempotency-Key',
        retryAfterSeconds,
      });
    default:
      return fail({
        code: 'NO_MASTER',
        message: 'this node stopped being master; try again after the election',
        retryAfterSeconds,
      });
  }
}
