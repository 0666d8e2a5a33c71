/** The parameters that a seed determines before the simulation starts. */
import type { Configuration } from '../../../node/cluster/consensus/types.ts';
import { type NetworkFaults, RELIABLE_NETWORK } from './network.ts';
import type { Prng } from './prng.ts';
import type { DiskFaults } from './sim-node.ts';

export interface Scenario {
  /** All nodes. Those that are not in `initial` start with an empty log. */
  readonly nodes: readonly string[];
  readonly initial: Configuration;
  readonly maxVoters: number;
  readonly network: NetworkFaults;
  readonly disk: DiskFaults;
  /** The mean time between two injected faults. */
  readonly nemesisMs: number;
  readonly changesMembers: boolean;
  /** The probability that a node's transport notices the crash of a peer. */
  readonly hintChance: number;
  readonly proposalMs: number;
  readonly commandBytes: number;
  readonly faultsForMs: number;
  /** The probability of a power cut during a write. It is ten times higher for the write of a vote. */
  readonly powerCutChance: number;
  readonly maxAppendBytes: number;
  readonly windowAppends: number;
}

export const TICK_MS = 10;
export const ELECTION_TICKS = 10;
/** The wall-clock time at which a simulation starts. */
export const EPOCH_MS = 1_700_000_000_000;

export function drawScenario(random: Prng): Scenario {
  const count = random.between(3, 7);
  const nodes = Array.from({ length: count }, (_, position) => `n${position + 1}`);
  const grown = random.chance(0.3);
  const voters = nodes.slice(0, grown ? 1 : random.pick([3, 3, count]));
  // In slow mode each append carries one entry, so followers pass through every prefix of the leader's log.
  const slow = random.chance(0.3);
  return {
    nodes,
    initial: { voters, learners: [] },
    maxVoters: random.pick([3, 5, 7]),
    network: random.chance(0.15) ? RELIABLE_NETWORK : drawNetwork(random),
    disk: {
      delayMs: random.pick([1, 5, 15]),
      stallChance: random.pick([0, 0.01, 0.05]),
      stallMs: random.pick([50, 200, 600]),
    },
    nemesisMs: random.pick([60, 150, 400]),
    changesMembers: grown || random.chance(0.6),
    hintChance: random.pick([0, 0.5, 1]),
    proposalMs: slow ? 40 : random.pick([3, 10, 30]),
    commandBytes: random.pick([8, 8, 200]),
    faultsForMs: random.pick([1500, 3000, 5000]),
    powerCutChance: random.pick([0, 0.002, 0.01]),
    maxAppendBytes: slow ? 40 : random.pick([300, 1500]),
    windowAppends: slow ? 1 : random.pick([2, 4]),
  };
}

const drawNetwork = (random: Prng): NetworkFaults => ({
  dropChance: random.pick([0, 0.02, 0.1, 0.25]),
  duplicateChance: random.pick([0, 0.05, 0.2]),
  lateChance: random.pick([0, 0.05, 0.2]),
  delayMs: random.pick([1, 5, 20]),
  longDelayMs: random.pick([50, 150, 400]),
});

/** Whether the simulation of this seed sends linearizable reads to every node that believes it is the leader. */
export const isRead = (seed: number): boolean => seed % 9 === 0;
/** Whether disks lose the tail of their log in the simulation of this seed. */
export const isDamaged = (seed: number): boolean => seed % 9 === 2;

export function focused(scenario: Scenario, seed: number): Scenario {
  // The membership stays fixed, so that an undamaged majority remains.
  if (isDamaged(seed)) return { ...scenario, changesMembers: false };
  // Use a reliable network and disk, because an old and a new leader overlap only if the election is fast.
  if (isRead(seed)) return { ...scenario, network: RELIABLE_NETWORK, disk: RELIABLE_DISK };
  return scenario;
}

const RELIABLE_DISK: DiskFaults = { delayMs: 1, stallChance: 0, stallMs: 0 };
