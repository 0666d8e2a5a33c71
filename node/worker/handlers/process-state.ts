/** The states of a handler process, and the only transitions between them. Pure. */

import type { Fault } from '../process/faults.ts';
import type { LaunchFailure, ProcessEnd } from '../process/launch.ts';

export interface ProcessState {
  /** `loading` and `serving` take new work. A `retired` process finishes its calls, and is then killed. */
  readonly phase: 'loading' | 'serving' | 'retired' | 'killed' | 'ended';
  /** The time from the creation of the process until the handler was loaded. Null until then. */
  readonly startupMs: number | null;
  /** Why the node killed the process. */
  readonly fault: Fault | null;
  readonly launchFailure: LaunchFailure | null;
  /** How the process ended. Null if it has not ended, or if the outcome is unknown. */
  readonly end: ProcessEnd | null;
}

export type ProcessEvent =
  | { readonly type: 'ready'; readonly startupMs: number }
  | { readonly type: 'retire' }
  | { readonly type: 'kill'; readonly fault: Fault | null }
  | ({ readonly type: 'end' } & Pick<ProcessState, 'end' | 'launchFailure'>);

type Phase = ProcessState['phase'];

export const LOADING: ProcessState = {
  phase: 'loading',
  startupMs: null,
  fault: null,
  launchFailure: null,
  end: null,
};

/**
 * The next phase for each phase and event. Events from timers, the process and its users arrive in any order, so an
 * event that is not listed for a phase is ignored.
 */
const NEXT: Readonly<Record<Phase, Partial<Record<ProcessEvent['type'], Phase>>>> = {
  loading: { ready: 'serving', retire: 'retired', kill: 'killed', end: 'ended' },
  serving: { retire: 'retired', kill: 'killed', end: 'ended' },
  retired: { ready: 'retired', kill: 'killed', end: 'ended' },
  killed: { ready: 'killed', end: 'ended' },
  ended: {},
};

export function transition(state: ProcessState, { type, ...facts }: ProcessEvent): ProcessState {
  const phase = NEXT[state.phase][type];
  return phase === undefined ? state : { ...state, ...facts, phase };
}
