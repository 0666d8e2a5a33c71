/** The state machine's own types. The entities that it stores are in `protocols/schema`. */
import type { Change } from '../../../protocols/schema/change.ts';
import type { RunTime } from '../../../protocols/schema/run.ts';

/** Why a token is invalid. */
export type TokenFault = 'UNKNOWN_TOKEN' | 'REVOKED' | 'EXPIRED' | 'USED_UP';

/** The latest durations of one task with one command at one input size. */
export interface RunTimes {
  readonly taskId: string;
  readonly command: string;
  readonly inputSize: number;
  /** The input size was guessed, so these times say nothing about how the duration depends on the input size. */
  readonly guessed?: true;
  /** The times are of warm handler calls, without start-up. */
  readonly warm?: true;
  /** The times are CPU times of direct calls. They are not comparable with durations. */
  readonly calls?: true;
  /** In the order in which they were recorded. */
  readonly times: readonly RunTime[];
  /** The latest detected change in the durations; null if there has been none. */
  readonly change: Change | null;
  /**
   * The memory pages that the last run used; absent if unknown. It is derived from the retained runs, so it is neither
   * in snapshots nor in the fingerprint.
   */
  readonly pages?: number;
}

export type ApplyResult =
  | { readonly ok: true; readonly runId?: string; readonly modelVersion?: number }
  /** For `run-create`, `EXISTS` carries the id of the run that already has the idempotency key. */
  | {
      readonly ok: false;
      readonly code:
        | 'STALE'
        | 'NOT_FOUND'
        | 'EXISTS'
        | 'MALFORMED'
        | 'REMOVED'
        | 'FULL'
        | 'OUTDATED'
        | 'IN_USE'
        | TokenFault;
      readonly runId?: string;
    }
  | { readonly ok: false; readonly code: 'NO_TENANT'; readonly tenant: string; readonly runId?: undefined };
