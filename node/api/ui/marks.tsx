/** Status icons that differ in shape, so that they do not depend on colour vision. */
import type { Run } from '../../../client/index.ts';
import { isBad } from '../health/run-state.ts';

export type State = Run['state'];

export const STATE_WORDS: Readonly<Record<State, string>> = {
  queued: 'queued',
  assigned: 'assigned',
  running: 'running',
  succeeded: 'succeeded',
  failed: 'failed',
  timed_out: 'timed out',
  cancelled: 'cancelled',
  lost: 'lost',
};

const SHAPES: Readonly<Record<State, string>> = {
  queued: 'M8 3.5a4.5 4.5 0 1 0 0 9 4.5 4.5 0 0 0 0-9',
  assigned: 'M8 3.5a4.5 4.5 0 1 0 0 9 4.5 4.5 0 0 0 0-9M8 8V3.5M8 8h3.5',
  running: 'M5 3.5 12 8l-7 4.5z',
  succeeded: 'm3.5 8.5 3 3 6-7',
  failed: 'm4 4 8 8m0-8-8 8',
  timed_out: 'M4.5 3h7M4.5 13h7M5.5 3c0 3.5 5 6.5 5 10M10.5 3c0 3.5-5 6.5-5 10',
  cancelled: 'M3.5 8h9',
  lost: 'M5.5 6a2.5 2.5 0 1 1 3.6 2.2C8.3 8.7 8 9 8 10M8 12.3v.4',
};

export function StateMark({ state }: { readonly state: State }) {
  return (
    <svg class={`mark ${state}`} viewBox="0 0 16 16" aria-hidden="true">
      <path d={SHAPES[state] ?? SHAPES.lost} />
    </svg>
  );
}

export function StateWord({ state }: { readonly state: State }) {
  return (
    <span class={`state-word ${isBad(state) ? 'bad' : ''}`}>
      <StateMark state={state} />
      {STATE_WORDS[state] ?? state}
    </span>
  );
}
