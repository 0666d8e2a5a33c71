/** Raft configurations, and changes to them by one server at a time (Ongaro's thesis, chapter 4). Pure. */
import { MAX_MEMBERS } from '../../../protocols/schema/fields.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type {
  Checkpoint,
  Configuration,
  ConfigurationChange,
  ConfigurationEntry,
  Entry,
  NodeId,
} from './types.ts';

export const EMPTY_CONFIGURATION: Configuration = { voters: [], learners: [] };

/** The checkpoint that precedes the first log entry. */
export const ORIGIN: Checkpoint = {
  index: 0,
  term: 0,
  configuration: { kind: 'configuration', index: 0, term: 0, configuration: EMPTY_CONFIGURATION },
};

export const isVoter = (configuration: Configuration, id: NodeId): boolean =>
  configuration.voters.includes(id);

export const isMember = (configuration: Configuration, id: NodeId): boolean =>
  configuration.voters.includes(id) || configuration.learners.includes(id);

/** The number of voters that form a majority. */
export const quorum = (configuration: Configuration): number =>
  Math.floor(configuration.voters.length / 2) + 1;

const withNode = (ids: readonly NodeId[], id: NodeId): readonly NodeId[] => [...ids, id].sort();
const withoutNode = (ids: readonly NodeId[], id: NodeId): readonly NodeId[] =>
  ids.filter((other) => other !== id);

/** The configuration after `change`, or why the change is invalid. */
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
      // `codec.ts` would refuse to decode a larger configuration.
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
  /** The configuration entries, oldest first, including those that have been compacted since startup. */
  readonly #steps: [ConfigurationEntry, ...ConfigurationEntry[]];

  constructor(entries: readonly Entry[], base = ORIGIN.configuration) {
    this.#steps = [base];
    this.append(entries);
  }

  /** The newest configuration entry; its index is 0 if there is none yet. */
  get newest(): ConfigurationEntry {
    return this.#steps.at(-1) ?? this.#steps[0];
  }

  get current(): Configuration {
    return this.newest.configuration;
  }

  /** The configuration in force at `index`, which must not precede the start of the history. */
  at(index: number): ConfigurationEntry {
    return this.#steps.findLast((step) => step.index <= index) ?? this.#steps[0];
  }

  /** The previous configuration, which takes effect again if the current one is truncated. */
  get previous(): Configuration {
    return this.#steps.at(-2)?.configuration ?? EMPTY_CONFIGURATION;
  }

  /** The log index of the current configuration. */
  get index(): number {
    return this.newest.index;
  }

  /**
   * The term in which `id` last ceased to be a voter. Null if it is still a voter, or never was one in this history.
   */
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
