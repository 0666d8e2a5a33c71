/**
 * Times a function, the victim, on an idle node and beside another tenant's work. The demo, `fsched selftest calls` and
 * `npm run bench -- neighbours` share this method.
 *
 * A host's speed drifts, so each round has a short block of calls for every condition, in random order. A call is
 * slower after a longer pause, so all timed calls follow the same pause. A target is a setting of a version, so the
 * victim runs as two processes, and each is compared with its own idle blocks. A call is also slower on a CPU that
 * has halted, so the CPUs stay awake in idle blocks, as they do beside a neighbour.
 */
import { median } from '../../../protocols/schema/statistics.ts';

/** No target; a target with cache time sharing off; a target with it on. */
export const CASES = ['none', 'weights', 'full'] as const;
export type Case = (typeof CASES)[number];

export const TARGET = 1.1;
export const IDLE = 'idle';
/** Fewer rounds give no useful confidence interval. */
export const MIN_ROUNDS = 8;
const CALL_MS = 20;
/** The victim is busy for a tenth of the time. */
export const PAUSE_PER_CALL = 9;
const CALLS_PER_BLOCK = 4;

export interface Call {
  readonly clientMs: number;
  readonly handlerMs: number;
  readonly isTimeShared: boolean;
  /** The fields of the response's Fsched-Cache header, if it has one. */
  readonly cache?: { readonly ways: number; readonly enforcement: string };
}

export interface Block {
  /** The name of a neighbour, or `IDLE`. */
  readonly beside: string;
  /** Null if the neighbour runs without the victim. */
  readonly case: Case | null;
  /** The call that opens the block. It follows a pause of any length, so it is not among `calls`. */
  readonly opening: Call | null;
  readonly calls: readonly Call[];
  readonly fromMs: number;
  readonly toMs: number;
  /** The units of work that the neighbour finished during the block. */
  readonly work: number;
}

export type Round = readonly Block[];

export interface Neighbour {
  readonly name: string;
  /**
   * Resolves once the neighbour computes. The result stops it, and returns the wall-clock time at which it finished each
   * unit of work.
   */
  start(): Promise<() => Promise<readonly number[]>>;
}

export interface CallPattern {
  /** The amount of work in each call of the victim. */
  readonly steps: number;
  readonly pauseMs: number;
}

export interface ExperimentPlan extends CallPattern {
  readonly cases: readonly Case[];
  readonly neighbours: readonly Neighbour[];
}

export interface Rig {
  call(hasTarget: boolean, steps: number): Promise<Call>;
  setTimeSharing(isOn: boolean): Promise<void>;
  /** Keeps idle CPUs from halting until the result is disposed of. */
  keepAwake(): Disposable;
  sleep(ms: number): Promise<void>;
  nowMs(): number;
}

/** The case of the idle blocks with which a case is compared. Both cases with a target use one process. */
export const baselineOf = (which: Case): Case => (which === 'none' ? 'none' : 'full');

export const shuffled = <T>(values: readonly T[], random: () => number): T[] =>
  values
    .map((value) => ({ value, key: random() }))
    .sort((left, right) => left.key - right.key)
    .map(({ value }) => value);

/** Warms both processes, and finds the number of steps that takes about `CALL_MS` on this machine. */
export async function calibrate(rig: Rig): Promise<CallPattern> {
  const time = async (steps: number, pauseMs: number): Promise<number> => {
    const timesMs: number[] = [];
    for (let index = 0; index < 6; index++) {
      await rig.sleep(pauseMs);
      timesMs.push((await rig.call(index % 2 === 0, steps)).handlerMs);
    }
    return median(timesMs);
  };
  const usualPauseMs = PAUSE_PER_CALL * CALL_MS;
  let steps = 10;
  for (const pauseMs of [0, 0, usualPauseMs])
    steps = Math.ceil((steps * CALL_MS) / (await time(steps, pauseMs)));
  return { steps, pauseMs: PAUSE_PER_CALL * (await time(steps, usualPauseMs)) };
}

async function measureBlock(
  { steps, pauseMs }: CallPattern,
  rig: Rig,
  beside: string,
  which: Case | null,
): Promise<Block> {
  await rig.setTimeSharing(which !== 'weights');
  const call = () => rig.call(which !== 'none', steps);
  const opening = which === null ? null : await call();
  const fromMs = rig.nowMs();
  const calls: Call[] = [];
  for (let index = 0; index < CALLS_PER_BLOCK; index++) {
    await rig.sleep(pauseMs);
    if (which !== null) calls.push(await call());
  }
  if (which !== 'full' && calls.some(({ isTimeShared }) => isTimeShared))
    throw new Error(
      `the node used cache time sharing in the case "${which}", so the cases cannot be compared`,
    );
  return { beside, case: which, opening, calls, fromMs, toMs: rig.nowMs(), work: 0 };
}

async function whileBusy(neighbour: Neighbour, measure: () => Promise<Block[]>): Promise<Block[]> {
  const stop = await neighbour.start();
  const blocks = await measure();
  const finishedMs = await stop();
  return blocks.map((block) => ({
    ...block,
    work: finishedMs.filter((atMs) => atMs >= block.fromMs && atMs < block.toMs).length,
  }));
}

/** Measures every condition once. A neighbour is slow to start and stop, so its blocks follow each other. */
export async function measureRound(plan: ExperimentPlan, rig: Rig, random: () => number): Promise<Round> {
  const measure = async (beside: string, cases: readonly (Case | null)[]): Promise<Block[]> => {
    const blocks: Block[] = [];
    for (const which of shuffled(cases, random)) blocks.push(await measureBlock(plan, rig, beside, which));
    return blocks;
  };
  const phases = [
    async () => {
      using _awake = rig.keepAwake();
      return await measure(IDLE, [...new Set(plan.cases.map(baselineOf))]);
    },
    ...plan.neighbours.map(
      (neighbour) => () => whileBusy(neighbour, () => measure(neighbour.name, [null, ...plan.cases])),
    ),
  ];
  const round: Block[] = [];
  for (const phase of shuffled(phases, random)) round.push(...(await phase()));
  return round;
}
