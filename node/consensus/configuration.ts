/** Configurations and single-server changes of them (Ongaro's thesis, chapter 4). Pure. */
import { MAX_MEMBERS } from '../../protocols/schema/fields.ts';
import { fail, type Outcome, succeed } from '../../protocols/schema/outcome.ts';
import type {
  Checkpoint,
  Configuration,
  ConfigurationChange,
  ConfigurationEntry,
  Entry,
  NodeId,
} from './types.ts';

export const EMPTY_CONFIGURATION: Configuration = { voters: [], learners: [] };

/** Before the first entry of all. */
export const ORIGIN: Checkpoint = {
  index: 0,
  term: 0,
  configuration: { kind: 'configuration', index: 0, term: 0, configuration: EMPTY_CONFIGURATION },
};

export const isVoter = (configuration: Configuration, id: NodeId): boolean =>
  configuration.voters.includes(id);

export const isMember = (configuration: Configuration, id: NodeId): boolean =>
  configuration.voters.includes(id) || configuration.learners.includes(id);

/** How many voters are a majority. */
export const quorum = (configuration: Configuration): number =>
  Math.floor(configuration.voters.length / 2) + 1;

const withNode = (ids: readonly NodeId[], id: NodeId): readonly NodeId[] => [...ids, id].sort();
const withoutNode = (ids: readonly NodeId[], id: NodeId): readonly NodeId[] =>
  ids.filter((other) => other !== id);

/** The configuration after `change`, or why that makes no sense. */
export function applyChange(
  configuration: Configuration,
  change: ConfigurationChange,
): Outcome<Configuration, string> {
  const { voters, learners } = configuration;
  const { node } = change;
  const votes = voters.includes(node);
  const learns = learners.includes(node);
  switch (change.type) {
    case 'add-learner':
      if (votes || learns) return fail(`${node} is in the configuration already`);
      // Nobody could read the entry: `codec.ts` takes no more.
      if (voters.length + learners.length >= MAX_MEMBERS) return fail(`the limit is ${MAX_MEMBERS} nodes`);
      return succeed({ voters, learners: withNode(learners, node) });
    case 'promote':
      if (!learns) return fail(`${node} is not a learner; add it as one first`);
      return succeed({ voters: withNode(voters, node), learners: withoutNode(learners, node) });
    case 'demote':
      if (!votes) return fail(`${node} is not a voter`);
      if (voters.length === 1) return fail(`${node} is the only voter`);
      return succeed({ voters: withoutNode(voters, node), learners: withNode(learners, node) });
    case 'remove':
      if (!votes && !learns) return fail(`${node} is not in the configuration`);
      if (votes && voters.length === 1) return fail(`${node} is the only voter`);
      return succeed({ voters: withoutNode(voters, node), learners: withoutNode(learners, node) });
  }
}

/**
 * The configuration in force is the newest one in the log, committed or not; when the log is truncated, the
 * one before it is in force again (thesis, section 4.1).
 */
export class ConfigurationHistory {
  /** Also those that stood in a part of the log which was forgotten since the start. */
  readonly #steps: [ConfigurationEntry, ...ConfigurationEntry[]];

  constructor(entries: readonly Entry[], base = ORIGIN.configuration) {
    this.#steps = [base];
    this.append(entries);
  }

  /** With where in the log it stands; index 0: there is none yet. */
  get newest(): ConfigurationEntry {
    return this.#steps.at(-1) ?? this.#steps[0];
  }

  get current(): Configuration {
    return this.newest.configuration;
  }

  /** The one in force at an index that isn't before the start of the history. */
  at(index: number): ConfigurationEntry {
    return this.#steps.findLast((step) => step.index <= index) ?? this.#steps[0];
  }

  /** The one before the current; in force again should the current be truncated. */
  get previous(): Configuration {
    return this.#steps.at(-2)?.configuration ?? EMPTY_CONFIGURATION;
  }

  /** Where in the log the current configuration stands. */
  get index(): number {
    return this.newest.index;
  }

  /** The term of the entry that last took the vote from `id`; null when it never had one, has it, or nobody knows. */
  lostVoteIn(id: NodeId): number | null {
    const last = this.#steps.findLastIndex(({ configuration }) => isVoter(configuration, id));
    return last < 0 ? null : (this.#steps[last + 1]?.term ?? null);
  }

  append(entries: readonly Entry[]): void {
    for (const entry of entries) if (entry.kind === 'configuration') this.#steps.push(entry);
  }

  truncate(index: number): void {
    while (this.#steps.length > 1 && this.index >= index) this.#steps.pop();
  }
}
