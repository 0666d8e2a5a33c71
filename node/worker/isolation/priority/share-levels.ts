/**
 * Finds the level of each account on one LLC domain, by feedback from what the accounts have used. Pure.
 *
 * The kernel weighs threads, sessions or cgroups, depending on the machine, but never tenants. So no weight is computed
 * in advance: an account's level rises while it uses more than its share, and falls while it uses less.
 *
 *     -20 to 0   calls with a target, while they leave a margin of their share unused
 *       0 to 19  ever lower weights; best-effort runs rest at 19 while the domain has calls
 *      19 to 32  where weights are not enough, the account's processes take turns and are otherwise paused
 */
import { type Claim, claimPath, divideCpus, tenantNameOf } from './cpu-shares.ts';
import { type CpuClass, IDLE, type KernelPriority, type PriorityPolicy } from './types.ts';

export const HIGHEST_NICE = -20;
const LOWEST_NICE = IDLE.nice;
const MAX_LEVEL = 32;
/** One nice level changes the kernel's weight by this factor. */
export const WEIGHT_PER_LEVEL = 1.25;
/** The levels per update for using twice the share. At twice this gain, two accounts would oscillate. */
const GAIN = 4;
/** Above normal priority, a level hardly changes what an account gets, so the steps can be larger. */
const TARGET_GAIN = 12;
/** Without weights, the levels before the pauses only filter out a burst of one update. */
const UNWEIGHTED_GAIN = 18;
/** An account may exceed its share by this much, so that levels drift back, and brief waits of others pause nobody. */
const SLACK_CPUS = { weights: 0.02, pauses: 0.04 };
/** A smaller demand of the other accounts counts as this much, because it is mostly noise. */
const MIN_OTHERS_CPUS = 0.25;
/** Calls with a target keep their priority while they use less than this part of their share. */
const URGENT_OF_SHARE = 0.75;
/** The debt per CPU with which calls can still be urgent, and the most that is remembered. */
const DEBT = { urgent: 0.25, most: 2 };
/** Best-effort runs yield to calls while they get more than this part of their share. */
const FLOOR_OF_SHARE = 0.8;
/** Runs that mostly sleep wait longer than they compute, but are not starved while they wait for less than this. */
const BRIEF_WAITS_CPUS = 0.2;
/** Other programs of the host cannot reduce the CPUs from which those two parts are computed below this fraction. */
const MIN_OWN_CPUS = 0.75;
/** Pauses that leave CPUs idle help nobody, so each idle CPU excuses this many CPUs of excess. */
const IDLE_EXCUSE = 8;

export interface Owner {
  readonly policy: PriorityPolicy;
  readonly cpuClass: CpuClass;
}

/** The load of one process over the last interval. */
export interface Load extends Owner {
  readonly usedCpus: number;
  readonly wantedCpus: number;
}

interface Account extends Load, Claim {}

interface Standing {
  readonly level: number;
  readonly spareCpus: number;
  /** The CPUs used beyond the share, summed over updates. Levels alone would forget a burst sooner than it is repaid. */
  readonly debt: number;
}

interface Division {
  readonly shareCpus: number;
  readonly othersCpus: number;
  readonly idleCpus: number;
}

/** Each call looks its account up several times, and a new string would have to be hashed each time. */
const accountNames = new WeakMap<PriorityPolicy, { readonly cpuClass: CpuClass; readonly name: string }>();

export function accountOf({ policy, cpuClass }: Owner): string {
  const known = accountNames.get(policy);
  if (known?.cpuClass === cpuClass) return known.name;
  const name = `${cpuClass} ${tenantNameOf(policy)}`;
  accountNames.set(policy, { cpuClass, name });
  return name;
}

export const isUrgent = (level: number): boolean => level <= HIGHEST_NICE / 2;
/** The fraction of an account's processes that may run at a time. */
export const runningShare = (level: number): number => WEIGHT_PER_LEVEL ** -Math.max(0, level - LOWEST_NICE);

const clamp = (value: number, least: number, most: number): number => Math.min(most, Math.max(least, value));
export const clampNice = (nice: number): number => clamp(nice, HIGHEST_NICE, LOWEST_NICE);
const sum = (loads: readonly Load[], field: 'usedCpus' | 'wantedCpus'): number =>
  loads.reduce((total, load) => total + load[field], 0);

export class ShareLevels {
  /** Whether other programs of the host took much of the CPUs at the last update. */
  isHostBusy = false;
  readonly #cpus: number;
  /** Whether priorities can be raised. If not, the kernel allows few changes, so most levels are equal. */
  readonly #canRaise: boolean;
  #accounts = new Map<string, Standing>();
  #hasCalls = false;

  constructor({ cpus, canRaise }: { readonly cpus: number; readonly canRaise: boolean }) {
    this.#canRaise = canRaise;
    this.#cpus = cpus;
  }

  /** Sets whether the domain has calls, to which best-effort runs yield. Returns whether that has changed. */
  setHasCalls(hasCalls: boolean): boolean {
    if (hasCalls === this.#hasCalls) return false;
    this.#hasCalls = hasCalls;
    this.#accounts.clear();
    return true;
  }

  levelOf(owner: Owner): number {
    const resting = owner.cpuClass === 'target' ? HIGHEST_NICE : this.#yields(owner) ? LOWEST_NICE : 0;
    return this.#accounts.size === 0 ? resting : (this.#accounts.get(accountOf(owner))?.level ?? resting);
  }

  /** The part of its share that an account did not use itself. */
  spareCpusOf(owner: Owner): number {
    return this.#accounts.get(accountOf(owner))?.spareCpus ?? this.#cpus;
  }

  /** @param offset the nice value that stands for level 0 */
  priorityOf(owner: Owner, offset: number): KernelPriority {
    const level = this.levelOf(owner);
    if (this.#yields(owner) && level >= (this.#canRaise ? LOWEST_NICE : 1)) return IDLE;
    const policy = isUrgent(level) ? 'urgent' : 'normal';
    if (!this.#canRaise) return { nice: 0, policy };
    return { nice: clampNice(Math.round(level) + offset), policy };
  }

  /** Takes one step. An account without a load returns to its resting level. */
  update(loads: readonly Load[], idleCpus: number): void {
    const accounts = accountsOf(loads);
    const capacity = Math.min(this.#cpus, sum(loads, 'usedCpus') + idleCpus);
    this.isHostBusy = capacity < MIN_OWN_CPUS * this.#cpus;
    const nominal = divideCpus(Math.max(capacity, MIN_OWN_CPUS * this.#cpus), accounts);
    const claims = [...nominal].map(([account, nominalCpus]) => {
      const floorCpus = clamp(
        account.wantedCpus - BRIEF_WAITS_CPUS,
        0,
        FLOOR_OF_SHARE * Math.min(nominalCpus, account.wantedCpus),
      );
      const { policy, cpuClass, path, usedCpus } = account;
      const wantedCpus = this.#yields(account) ? floorCpus : account.wantedCpus;
      return { policy, cpuClass, path, usedCpus, wantedCpus, nominalCpus };
    });
    const next = [...divideCpus(capacity, claims)].map(([claim, shareCpus]) => {
      const level = this.#nextLevel(claim, { shareCpus, othersCpus: capacity - shareCpus, idleCpus });
      const key = accountOf(claim);
      const excessCpus = claim.usedCpus - claim.nominalCpus;
      const debt = clamp((this.#accounts.get(key)?.debt ?? 0) + excessCpus, 0, DEBT.most * this.#cpus);
      const least = debt > DEBT.urgent * this.#cpus ? 0 : HIGHEST_NICE;
      return [key, { level: Math.max(least, level), spareCpus: Math.max(0, -excessCpus), debt }] as const;
    });
    this.#accounts = new Map(next);
  }

  #yields({ cpuClass }: Owner): boolean {
    return this.#hasCalls && cpuClass === 'best-effort';
  }

  #nextLevel(claim: Account & { readonly nominalCpus: number }, division: Division): number {
    const { usedCpus, wantedCpus, nominalCpus, cpuClass } = claim;
    const { shareCpus, othersCpus, idleCpus } = division;
    const level = this.levelOf(claim);
    const step = (gain: number, dueCpus: number, scaleCpus = dueCpus): number =>
      level + gain * clamp((usedCpus - dueCpus) / scaleCpus, -1, 1);
    const paused = step(GAIN, Math.max(shareCpus, nominalCpus) + SLACK_CPUS.pauses + IDLE_EXCUSE * idleCpus);
    if (level >= LOWEST_NICE && paused > LOWEST_NICE && othersCpus > 0) return Math.min(paused, MAX_LEVEL);
    const raised = step(TARGET_GAIN, URGENT_OF_SHARE * nominalCpus);
    if (cpuClass === 'target' && level <= 0 && raised < 0) return Math.max(raised, HIGHEST_NICE);
    if (this.#yields(claim))
      return wantedCpus > 0 ? clamp(step(GAIN, wantedCpus), 0, LOWEST_NICE) : LOWEST_NICE;
    if (othersCpus <= 0) return 0;
    // Where the host's programs leave little, lowering a modest account would only give those programs more.
    const dueCpus = Math.max(shareCpus, nominalCpus / 2) + SLACK_CPUS.weights;
    // A level moves CPU time in proportion to the smaller of the two sides.
    return clamp(
      step(
        this.#canRaise ? GAIN : UNWEIGHTED_GAIN,
        dueCpus,
        Math.min(dueCpus, Math.max(othersCpus, MIN_OTHERS_CPUS)),
      ),
      0,
      LOWEST_NICE,
    );
  }
}

/** The last load of an account has its newest weights. */
function accountsOf(loads: readonly Load[]): Account[] {
  return [...Map.groupBy(loads, accountOf).values()].map((members) => {
    const { policy, cpuClass } = members.at(-1) as Load;
    return {
      policy,
      cpuClass,
      path: claimPath(policy, cpuClass, cpuClass === 'target'),
      usedCpus: sum(members, 'usedCpus'),
      wantedCpus: sum(members, 'wantedCpus'),
    };
  });
}
