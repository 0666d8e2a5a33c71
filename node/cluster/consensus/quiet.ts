/** Finds the coming ticks that only advance counters, so that an idle node need not wake up for them. */
import type { CoreState } from './core-state.ts';

export interface QuietState
  extends Pick<
    CoreState,
    'id' | 'role' | 'leader' | 'now' | 'elapsed' | 'timeout' | 'heartbeatElapsed' | 'quietAtIndex'
  > {
  readonly options: Pick<CoreState['options'], 'heartbeatTicks' | 'electionTicks'>;
  readonly log: Pick<CoreState['log'], 'lastIndex'>;
  readonly durability: Pick<CoreState['durability'], 'stalledTicks'>;
  readonly configuration: Pick<CoreState['configuration'], 'voters'>;
  readonly progress: ReadonlyMap<string, { readonly match: number; readonly heardAt: number }>;
  readonly transfer: object | null;
}

/**
 * A follower is quiet for this share of the election timeout after a message from its leader. It then counts single
 * ticks, so a pause of the process uses up no more of the timeout than this.
 */
const FOLLOWER_SHARE = 1 / 3;

/**
 * Leader only: notes whether nothing is due before the next heartbeat, as long as the log does not grow. Call this in
 * a tick, because it visits every member.
 */
export function reviewQuiet(s: QuietState): void {
  const { heartbeatTicks, electionTicks } = s.options;
  const { lastIndex } = s.log;
  const isQuiet =
    s.durability.stalledTicks(s.now) + heartbeatTicks <= electionTicks &&
    s.progress
      .values()
      .every(({ match, heardAt }) => match === lastIndex && s.now + heartbeatTicks - heardAt < electionTicks);
  s.quietAtIndex = isQuiet ? lastIndex : null;
}

/** The number of coming ticks that have no effect, unless another input comes first. */
export function quietTicks(s: QuietState): number {
  const { heartbeatTicks, electionTicks } = s.options;
  if (s.role === 'leader') {
    const isQuiet = s.transfer === null && s.quietAtIndex === s.log.lastIndex;
    return isQuiet ? Math.max(0, heartbeatTicks - s.heartbeatElapsed - 1) : 0;
  }
  const { voters } = s.configuration;
  // The only voter campaigns in its next tick.
  if (s.leader === null || (voters.length === 1 && voters[0] === s.id)) return 0;
  return Math.max(0, Math.min(s.timeout, Math.floor(electionTicks * FOLLOWER_SHARE)) - s.elapsed - 1);
}
