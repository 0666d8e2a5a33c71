/**
 * Tracks nodes that cannot start a program: they report its interpreter as missing, or an attempt failed because the
 * program was missing or no process could be created. The run is not at fault and is retried elsewhere. Later runs of
 * the same program avoid the node for a while.
 */
import type { CapacityNotice } from '../../../../protocols/schema/capacity.ts';
import type { Run } from '../../../../protocols/schema/run.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import type { NodeId } from '../../../cluster/consensus/types.ts';
import type { Demand } from '../demand.ts';
import type { Filter } from '../types.ts';
import { excluding } from './basic.ts';

/** How long runs of a program avoid a node that failed to start the program. */
const AVOIDED_MS = 300_000;
const REMEMBERED = 1024;
/** Program names come from users, so messages truncate them to this many characters. */
const SHOWN = 64;
const NONE: ReadonlySet<NodeId> = new Set();

interface StartFailure {
  readonly node: NodeId;
  readonly program: string;
  readonly untilMs: number;
  /** Whether the program has since run elsewhere, which shows that the node is at fault. */
  isConfirmed: boolean;
}

export class RuntimeFilter {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #found = new Map<string, StartFailure>();
  /**
   * The nodes that report an interpreter as missing, by interpreter. These nodes cause a health warning until
   * `untilMs`, which is extended whenever the interpreter runs on another node.
   */
  readonly #reportedMissing: ReadonlyMap<string, { readonly nodes: Set<NodeId>; untilMs: number }>;

  constructor(interpreters: readonly string[], clock: Pick<Clock, 'monotonicMs'>) {
    this.#reportedMissing = new Map(
      interpreters.map((name) => [name, { nodes: new Set<NodeId>(), untilMs: 0 }]),
    );
    this.#clock = clock;
  }

  heard({ node, missingInterpreters = [] }: Pick<CapacityNotice, 'node' | 'missingInterpreters'>): void {
    for (const [program, { nodes }] of this.#reportedMissing) {
      if (missingInterpreters.includes(program)) nodes.add(node);
      else if (nodes.delete(node)) this.#found.delete(keyOf(program, node));
    }
  }

  /** Records that `node` could not start the run. */
  add({ spec }: Run, node: NodeId): void {
    const program = programOf(spec);
    if (this.#found.size >= REMEMBERED) this.#found.clear();
    const untilMs = this.#clock.monotonicMs() + AVOIDED_MS;
    const isConfirmed = this.#found.get(keyOf(program, node))?.isConfirmed ?? false;
    this.#found.set(keyOf(program, node), { node, program, untilMs, isConfirmed });
  }

  /** Records that the run succeeded on `node`. */
  ran({ spec, unfit = [] }: Run, node: NodeId): void {
    const program = programOf(spec);
    const reported = this.#reportedMissing.get(program);
    if (reported !== undefined) reported.untilMs = this.#clock.monotonicMs() + AVOIDED_MS;
    this.#found.delete(keyOf(program, node));
    for (const other of unfit) {
      const failure = this.#found.get(keyOf(program, other));
      if (failure !== undefined) failure.isConfirmed = true;
    }
  }

  /** Nodes that report the demand's interpreter as missing. */
  lacking(demand: Demand): ReadonlySet<NodeId> {
    return this.#reportedMissing.get(programOf(demand))?.nodes ?? NONE;
  }

  /** Nodes that recently failed to start the demand's program. */
  failing(demand: Demand): ReadonlySet<NodeId> {
    if (this.#found.size === 0) return NONE;
    const program = programOf(demand);
    const now = this.#clock.monotonicMs();
    const found = [...this.#found.values()].filter((each) => each.program === program && each.untilMs > now);
    return new Set(found.map(({ node }) => node));
  }

  /** A health warning that tells the operator what to repair; null if there is none. */
  healthWarning(nameOf: (node: NodeId) => string): string | null {
    const now = this.#clock.monotonicMs();
    const reported = [...this.#reportedMissing].flatMap(([program, { nodes, untilMs }]) =>
      untilMs > now ? [...nodes].map((node) => ({ node, program })) : [],
    );
    const found = [...this.#found.values()].filter(
      ({ isConfirmed, untilMs }) => isConfirmed && untilMs > now,
    );
    const first = reported[0] ?? found[0];
    if (first === undefined) return null;
    const { size } = new Set([...reported, ...found].map(({ program, node }) => keyOf(program, node)));
    const more = size === 1 ? '' : ` (and ${size - 1} more like it)`;
    return `${nameOf(first.node)} can't start ${first.program.slice(0, SHOWN)}, and others can${more}: install it on that node, or run "fsched doctor" there`;
  }
}

/** The first word of the command. */
export const programOf = ({ command }: Pick<Demand, 'command'>): string =>
  command.trim().split(/\s/, 1)[0] ?? '';
const keyOf = (program: string, node: NodeId): string => `${node} ${program}`;

export const interpreter: Filter = {
  kind: 'soft',
  code: 'interpreter',
  text: 'could not start its program',
  key: programOf,
  create: ({ health }) =>
    health ? { prepare: (demand) => excluding(health.runtimes.lacking(demand)) } : null,
};

export const alreadyTried: Filter = {
  kind: 'soft',
  code: 'already-tried',
  text: 'had an earlier attempt',
  create: () => ({ prepare: ({ unfit }) => (unfit === undefined ? null : excluding(new Set(unfit))) }),
};

export const startFailures: Filter = {
  kind: 'soft',
  code: 'start-failure',
  text: 'could not start its program',
  key: programOf,
  create: ({ health }) =>
    health ? { prepare: (demand) => excluding(health.runtimes.failing(demand)) } : null,
};
