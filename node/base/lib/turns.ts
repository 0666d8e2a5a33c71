/**
 * Shares one event loop between accounts, by hierarchical weighted fair queueing. Deterministic, given a clock.
 *
 * A turn is the work between two polls for I/O. Work runs as it arrives until the turn has lasted TURN_MS. The rest
 * waits, and the account that has used the least time for its weight goes first. An account that was idle therefore
 * waits for at most one turn, however much work the others have.
 *
 * Time is charged to the account that ran last, so the promise callbacks of a job count as that job.
 */
import type { Writable } from 'node:stream';
import type { Clock } from './ports.ts';
import { NO_TENANT } from './tenant-shares.ts';

export const TURN_MS = 0.15;
/** The length of a turn and of a batch while no work needs short turns. */
export const LONG_TURN = { ms: 1, jobs: 16 };
/** An account that was idle may use this much time before those that wait. Urgent work may overdraw by as much. */
export const CREDIT_MS = 2;
/** After this many turns in a row that `hurry` has shortened, one has its full length. */
export const MAX_HURRIED_TURNS = 4;

/** Node's `queueMicrotask` is several times slower than a callback of this promise. */
const RESOLVED = Promise.resolve();

/** Lets one piece of work take part in the turns. */
export interface Pace {
  /** Whether an I/O event may be handled at once. If not, pass its work to `later`. */
  mayRun(): boolean;
  /** Runs the job in a turn of its account, after the account's earlier jobs. */
  later(job: () => void): void;
  /** See `Turns.gather`. */
  gather?(socket: Corkable): void;
  /** Charges the work's account for the time until another thread has its result. */
  chargeFor?<Result>(elsewhere: Promise<Result>): Promise<Result>;
}

type Corkable = Pick<Writable, 'cork' | 'uncork'>;

/** For an event loop without accounts: each job waits only for the next poll. */
export const unaccounted = (clock: Pick<Clock, 'soon'>): Pace => ({
  mayRun: () => true,
  later: (job) => clock.soon(job),
});

export class Account {
  /** The time that the account has used. Its reader resets it. */
  usedMs = 0;
  weight = 1;
  tenant = NO_TENANT;
  /** An urgent account need not wait for the next turn, unless it has used more than its share. */
  readonly isUrgent: boolean;
  /** Whether `Turns.pause` stops the account. */
  isPausable = false;
  readonly parent: Account | null;
  readonly jobs: (() => void)[] = [];
  /** The children that have jobs, or children with jobs. */
  readonly waiting = new Set<Account>();
  /** The used time divided by the weight. */
  virtualMs = 0;
  /** The virtual time of the child that has run last in its order. */
  floorMs = 0;

  constructor(parent: Account | null, isUrgent = false) {
    this.parent = parent;
    this.isUrgent = isUrgent;
  }
}

export interface TurnsDependencies {
  /** The total time for which the event loop has waited for events. */
  readonly idleMs: () => number;
  readonly onTurnEnd?: (() => void) | undefined;
  readonly clock: Pick<Clock, 'monotonicMs' | 'soon'>;
}

export class Turns {
  readonly root = new Account(null);
  /**
   * In long turns, an account's jobs run in batches, and writes are gathered. The same code then runs many times in a
   * row, which saves about a quarter of the CPU time.
   */
  hasShortTurns = true;
  /** The total time that pausable accounts have used. */
  pausableMs = 0;
  /** The accounts whose jobs wait for the end of a pause. Null while there is none. */
  #paused: Account[] | null = null;
  readonly #deps: TurnsDependencies;
  readonly #corked: Corkable[] = [];
  readonly #unpolled: { readonly account: Account; readonly job: () => void }[] = [];
  #running: Account | null = null;
  #chargedAtMs = 0;
  #isOpen = false;
  #startedAtMs = Number.NEGATIVE_INFINITY;
  #idleMs = 0;
  /** How long the events of this turn had waited on average when it began. */
  #unreadMs = 0;
  #hurry = { isAsked: false, turns: 0 };

  constructor(dependencies: TurnsDependencies) {
    this.#deps = dependencies;
  }

  /** Estimates how long the I/O event for which `mayRun` was just called had waited before it was read. */
  get lateMs(): number {
    return this.#unreadMs + this.#chargedAtMs - this.#startedAtMs;
  }

  mayRun(account: Account): boolean {
    const nowMs = this.charge(account);
    if (account.jobs.length > 0 || (this.#paused !== null && account.isPausable)) return false;
    if (this.root.waiting.size === 0 && nowMs - this.#startedAtMs < TURN_MS) return true;
    return account.isUrgent && !isOverdrawn(account);
  }

  later(account: Account, job: () => void): void {
    if (!this.#isOpen) this.charge(account);
    if (account.jobs.push(job) === 1) enqueue(account);
  }

  /** Stops the pausable accounts until `resume`. */
  pause(): void {
    this.#paused ??= [];
  }

  resume(): void {
    const paused = this.#paused ?? [];
    this.#paused = null;
    for (const account of paused) enqueue(account);
    if (paused.length > 0 && !this.#isOpen) this.#open(this.charge(null), this.#deps.idleMs());
  }

  /** Like `later`, but the event loop polls for I/O before the job runs. */
  afterPoll(account: Account, job: () => void): void {
    if (!this.#isOpen) this.charge(account);
    this.#unpolled.push({ account, job });
  }

  /** Call this before a small write. In a long turn, the write then waits for the turn's end. */
  gather(socket: Corkable): void {
    if (this.hasShortTurns || !this.#isOpen) return;
    socket.cork();
    this.#corked.push(socket);
  }

  /** Ends this turn after one job, because more events wait in the kernel, and they may be more urgent. */
  hurry(): void {
    this.#hurry.isAsked = true;
  }

  /** Charges the time from now on to this account. Returns the time. */
  charge(next: Account | null): number {
    const nowMs = this.#deps.clock.monotonicMs();
    const usedMs = nowMs - this.#chargedAtMs;
    if (this.#running !== null) this.addUsage(this.#running, usedMs);
    for (let each = this.#running; each?.parent; each = each.parent) {
      limitCredit(each, each.parent);
      each.virtualMs += usedMs / each.weight;
      // Time that no other account wanted is no debt.
      if (each.parent.waiting.size === 0) each.parent.floorMs = Math.max(each.parent.floorMs, each.virtualMs);
    }
    this.#running = next;
    this.#chargedAtMs = nowMs;
    if (!this.#isOpen && next !== null) this.#open(nowMs, this.#deps.idleMs());
    return nowMs;
  }

  /** Counts time as the account's, also if another thread has used it. The order of turns stays as it is. */
  addUsage(account: Account, usedMs: number): void {
    account.usedMs += usedMs;
    if (account.isPausable) this.pausableMs += usedMs;
  }

  #open(nowMs: number, idleMs: number): void {
    // A loop that has slept since the previous turn was woken by this turn's events.
    const isBusy = idleMs === this.#idleMs && Number.isFinite(this.#startedAtMs);
    this.#unreadMs = isBusy ? (nowMs - this.#startedAtMs) / 2 : 0;
    this.#idleMs = idleMs;
    this.#startedAtMs = nowMs;
    this.#isOpen = true;
    this.#deps.clock.soon(this.#runWaiting);
  }

  /** Runs one job even in a turn that is used up, so that a flood of events cannot starve the jobs. */
  readonly #runWaiting = (): void => {
    let account = this.root;
    for (let next = leastServed(account); next !== null; next = leastServed(account)) {
      account.floorMs = Math.max(account.floorMs, next.virtualMs);
      account = next;
    }
    if (account.jobs.length === 0) return void this.#close();
    if (this.#paused !== null && account.isPausable) {
      this.#paused.push(account);
      dequeue(account);
      return void this.#goOn();
    }
    this.charge(account);
    // A tick that a microtask has queued runs after all microtasks.
    void RESOLVED.then(this.#afterMicrotasks);
    let count = this.hasShortTurns ? 1 : LONG_TURN.jobs;
    do takeJob(account)();
    while (--count > 0 && account.jobs.length > 0 && !this.#isUsedUp);
  };

  get #isUsedUp(): boolean {
    const limitMs = this.hasShortTurns ? TURN_MS : LONG_TURN.ms;
    return this.#deps.clock.monotonicMs() - this.#startedAtMs >= limitMs;
  }

  readonly #afterMicrotasks = (): void => process.nextTick(this.#goOn);

  readonly #goOn = (): void => {
    const isHurried = this.#hurry.isAsked && this.#hurry.turns < MAX_HURRIED_TURNS;
    if (isHurried || this.#isUsedUp) this.#close();
    else this.#runWaiting();
  };

  #close(): void {
    const hurry = this.#hurry;
    for (let socket = this.#corked.shift(); socket; socket = this.#corked.shift()) socket.uncork();
    for (let next = this.#unpolled.shift(); next; next = this.#unpolled.shift())
      this.later(next.account, next.job);
    this.#deps.onTurnEnd?.();
    const nowMs = this.charge(null);
    hurry.turns = hurry.isAsked && hurry.turns < MAX_HURRIED_TURNS ? hurry.turns + 1 : 0;
    hurry.isAsked = false;
    this.#isOpen = false;
    if (this.root.waiting.size > 0) this.#open(nowMs, this.#idleMs);
  }
}

function enqueue(account: Account): void {
  for (let each = account; each.parent !== null; each = each.parent) {
    limitCredit(each, each.parent);
    each.parent.waiting.add(each);
  }
}

function dequeue(account: Account): void {
  for (let each = account; each.parent !== null && each.waiting.size === 0; each = each.parent)
    each.parent.waiting.delete(each);
}

/** Precondition: the account has a job. */
function takeJob(account: Account): () => void {
  if (account.jobs.length === 1) dequeue(account);
  return account.jobs.shift() as () => void;
}

function limitCredit(account: Account, parent: Account): void {
  account.virtualMs = Math.max(account.virtualMs, parent.floorMs - CREDIT_MS / account.weight);
}

const isOverdrawn = ({ parent, virtualMs, weight }: Account): boolean =>
  parent !== null && (virtualMs > parent.floorMs + CREDIT_MS / weight || isOverdrawn(parent));

function leastServed({ waiting }: Account): Account | null {
  let least: Account | null = null;
  for (const each of waiting) if (least === null || each.virtualMs < least.virtualMs) least = each;
  return least;
}

/** The pace of one request, connection or process. It sums the time for which that work has waited for the loop. */
export class MeteredPace implements Pace {
  account: Account;
  waitedMs = 0;
  readonly #turns: Turns;
  readonly #clock: Pick<Clock, 'monotonicMs'>;

  constructor(account: Account, turns: Turns, clock: Pick<Clock, 'monotonicMs'>) {
    this.account = account;
    this.#turns = turns;
    this.#clock = clock;
  }

  mayRun(): boolean {
    const mayRun = this.#turns.mayRun(this.account);
    this.waitedMs += this.#turns.lateMs;
    return mayRun;
  }

  later(job: () => void): void {
    this.#turns.later(this.account, this.#metered(job));
  }

  afterPoll(job: () => void): void {
    this.#turns.afterPoll(this.account, this.#metered(job));
  }

  gather(socket: Corkable): void {
    this.#turns.gather(socket);
  }

  chargeFor<Result>(elsewhere: Promise<Result>): Promise<Result> {
    const sinceMs = this.#clock.monotonicMs();
    return elsewhere.finally(() => this.#turns.addUsage(this.account, this.#clock.monotonicMs() - sinceMs));
  }

  /** Goes on as another account's work. Returns a promise if that has to wait for its turn. */
  moveTo(account: Account): Promise<void> | undefined {
    this.account = account;
    return this.#turns.mayRun(account) ? undefined : new Promise((resolve) => this.later(resolve));
  }

  #metered(job: () => void): () => void {
    const sinceMs = this.#clock.monotonicMs();
    return () => {
      this.waitedMs += this.#clock.monotonicMs() - sinceMs;
      job();
    };
  }
}

/** Resolves in the next turn of the work's account. */
export const nextTurn = (pace: Pace): Promise<void> => new Promise((resolve) => pace.later(resolve));
