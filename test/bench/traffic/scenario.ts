/** The input and result types of a traffic scenario. */

export interface Settings {
  /** The path of the daemon bundle under test. */
  readonly bundle: string;
  /** The factor for durations and counts. Goals apply only if it is 1. */
  readonly scale: number;
  readonly seed: number;
}

export interface Goal {
  readonly relation: '=' | '<' | '<=' | '>=';
  readonly value: number;
}

export interface Figure {
  readonly name: string;
  /** The measured value, or null if this build or this machine cannot measure it. */
  readonly value: number | null;
  readonly unit: string;
  readonly goal?: Goal;
}

export interface Measurement {
  /** Describes the traffic and the nodes in one sentence. */
  readonly setup: string;
  readonly figures: readonly Figure[];
}

export type Scenario = (settings: Settings) => Promise<Measurement>;

export const NONE: Goal = { relation: '=', value: 0 };

export const scaled = (count: number, { scale }: Settings): number => Math.max(1, Math.round(count * scale));

/** Creates a figure. An empty sample gives the value NaN, which is reported as not measured. */
export function figure(name: string, value: number | null, unit: string, goal?: Goal): Figure {
  return { name, value: Number.isFinite(value) ? value : null, unit, ...(goal && { goal }) };
}

/** Returns whether the figure meets its goal, or null if it has no goal or no value. */
export function isMet({ value, goal }: Figure): boolean | null {
  if (goal === undefined || value === null) return null;
  const holds = {
    '=': value === goal.value,
    '<': value < goal.value,
    '<=': value <= goal.value,
    '>=': value >= goal.value,
  };
  return holds[goal.relation];
}
