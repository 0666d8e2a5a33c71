/**
 * Records the steps of simulated Raft cores in the format of `RaftTrace.tla`. The recorder is not trusted: it maps
 * each step to actions of the specification, and TLC checks that they are enabled and lead to the core's actual state.
 */
import { EMPTY_CONFIGURATION } from '../../../node/cluster/consensus/configuration.ts';
import { RaftCore } from '../../../node/cluster/consensus/core.ts';
import type { CoreOptions, CoreSeed, RandomSource } from '../../../node/cluster/consensus/core-state.ts';
import type { Effects, Input, Message } from '../../../node/cluster/consensus/messages.ts';
import type { Configuration, NodeId, Role } from '../../../node/cluster/consensus/types.ts';

/** The part of a core's state that the specification models. */
interface RecordedState {
  readonly term: number;
  readonly vote: NodeId | null;
  readonly role: Role;
  readonly leader: NodeId | null;
  readonly commit: number;
  readonly lastIndex: number;
  readonly lastTerm: number;
}

interface Action {
  readonly action: string;
  readonly [parameter: string]: unknown;
}

/** Only the last action of a step has a `state`, because a core cannot be observed in the middle of a step. */
export type TraceEvent = Action & { readonly node: NodeId; readonly state: RecordedState | null };

/** The specification represents a configuration with sets. */
const setsOf = ({ voters, learners }: Configuration) => ({
  voters: new Set(voters),
  learners: new Set(learners),
});

export interface Trace {
  /** The configuration that the log begins with. */
  readonly founders: ReturnType<typeof setsOf>;
  readonly events: readonly TraceEvent[];
}

interface Step {
  readonly id: NodeId;
  readonly before: RecordedState;
  readonly after: RecordedState;
  readonly effects: Effects;
  readonly core: RaftCore;
}

export class Recorder implements Trace {
  founders = setsOf(EMPTY_CONFIGURATION);
  readonly events: TraceEvent[] = [];
  readonly #last = new Map<NodeId, RecordedState>();

  /** Pass this as `SimulationOptions.newCore`. */
  readonly newCore = (options: CoreOptions, seed: CoreSeed, dice: RandomSource): RaftCore => {
    const core = new RecordedCore(options, seed, dice, this);
    const first = seed.entries[0];
    if (first?.kind === 'configuration' && first.index === 1) this.founders = setsOf(first.configuration);
    const { commit } = stateOf(core);
    // A core can start beyond its previous commit index only after it has installed a snapshot.
    const isInstalled = commit > (this.#last.get(options.id)?.commit ?? commit);
    this.note(options.id, core, [{ action: isInstalled ? 'install' : 'restart', commit }]);
    return core;
  };

  note(node: NodeId, core: RaftCore, actions: readonly Action[]): void {
    const state = stateOf(core);
    const isSame = JSON.stringify(this.#last.get(node)) === JSON.stringify(state);
    this.#last.set(node, state);
    // Most heartbeats change nothing.
    if (isSame && actions.every(({ action }) => action === 'take heartbeat')) return;
    // A state change without a matching action is recorded too, so that TLC rejects it.
    const all = actions.length === 0 ? [{ action: 'nothing' }] : actions;
    for (const action of all)
      this.events.push({ ...action, node, state: action === all.at(-1) ? state : null });
  }
}

class RecordedCore extends RaftCore {
  readonly #id: NodeId;
  readonly #recorder: Recorder;

  constructor(options: CoreOptions, seed: CoreSeed, dice: RandomSource, recorder: Recorder) {
    super(options, seed, dice);
    this.#id = options.id;
    this.#recorder = recorder;
  }

  override step(input: Input): Effects {
    const before = stateOf(this);
    const effects = super.step(input);
    const step = { id: this.#id, before, after: stateOf(this), effects, core: this };
    this.#recorder.note(this.#id, this, [...actionsOf(input, step), ...writesOf(step)]);
    return effects;
  }
}

function stateOf(core: RaftCore): RecordedState {
  const { term, votedFor, commitIndex } = core.hardState();
  const { role, leader } = core.head();
  const { lastIndex, lastTerm } = core.log;
  return { term, vote: votedFor, role, leader, commit: commitIndex, lastIndex, lastTerm };
}

function actionsOf(input: Input, step: Step): readonly Action[] {
  const { proposed, refused } = step.effects;
  switch (input.type) {
    case 'message':
      return refused === null ? actionsOfMessage(input.from, input.message, step) : [];
    case 'persisted':
      return [{ action: 'written', number: input.sequence }, ...consequences(step)];
    case 'propose':
      return Array.from({ length: proposed?.accepted ?? 0 }, () => ({ action: 'propose' }));
    case 'propose-change': {
      const next = setsOf(step.core.head().configuration);
      return proposed?.accepted === 1 ? [{ action: 'propose change', next }, ...consequences(step)] : [];
    }
    case 'tick':
      return hasCampaigned(step) || asksFirst(step)
        ? [{ action: 'start pre-vote' }, ...consequences(step)]
        : consequences(step);
    default:
      return consequences(step);
  }
}

const hasCampaigned = ({ id, before, after }: Step): boolean => after.term > before.term && after.vote === id;

const asksFirst = ({ effects }: Step): boolean =>
  effects.messages.some(({ message }) => message.type === 'vote-request' && message.pre);

function actionsOfMessage(from: NodeId, message: Message, step: Step): readonly Action[] {
  const { before, after, effects } = step;
  const { term } = message;
  const answer = effects.messages[0]?.message;
  const isLater = after.term > before.term;
  switch (message.type) {
    case 'vote-request':
    case 'transfer-vote-request': {
      const { lastIndex, lastTerm } = message;
      const isGranted = answer?.type === 'vote-response' && answer.granted;
      const type = message.type === 'transfer-vote-request' ? 'transfer' : message.pre ? 'pre-vote' : 'vote';
      const action = type === 'pre-vote' ? 'grant pre-vote' : 'answer candidate';
      return isGranted || isLater ? [{ action, type, from, term, lastIndex, lastTerm }] : [];
    }
    case 'append':
    case 'heartbeat':
    case 'install': {
      if (term < before.term) return [];
      const { commit } = after;
      return answer?.type === 'append-accepted'
        ? [{ action: 'take append', term, match: answer.matchIndex, commit }]
        : [{ action: 'take heartbeat', term, commit }];
    }
    case 'timeout-now':
      if (hasCampaigned(step)) return [{ action: 'obey leader', term }];
      return isLater ? [{ action: 'take heartbeat', term, commit: after.commit }] : [];
    case 'voters-request':
    case 'voters-response':
      return [];
    default:
      return isLater && !hasCampaigned(step) ? [{ action: 'hear term', term }] : consequences(step);
  }
}

/** Returns the actions that follow from reaching a quorum or from a timeout. */
function consequences(step: Step): readonly Action[] {
  const { before, after, effects } = step;
  const actions: Action[] = [];
  if (hasCampaigned(step)) actions.push({ action: 'campaign' });
  if (before.role === 'candidate' && after.role === 'leader') actions.push({ action: 'lead' });
  if (before.role === 'leader' && after.commit > before.commit)
    actions.push({ action: 'commit', commit: after.commit });
  const isAlone = after.role === 'follower' && after.leader === null;
  if (isAlone && (before.role !== 'follower' || before.leader !== null)) actions.push({ action: 'give up' });
  for (const { to, message } of effects.messages)
    if (message.type === 'timeout-now') actions.push({ action: 'tell to campaign', to });
  return actions;
}

const writesOf = ({ effects: { persist } }: Step): readonly Action[] =>
  persist === null ? [] : [{ action: 'write', number: persist.sequence }];
