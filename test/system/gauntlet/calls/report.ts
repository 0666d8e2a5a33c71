/** Formats the result of a scenario. Pure. */
import {
  byClient,
  type Call,
  causeOf,
  isFailed,
  latencyOf,
  messageOfCall,
  type Period,
  recoveryMs,
  sentIn,
} from './analysis.ts';

export interface Figure {
  readonly what: string;
  readonly seen: string;
  /** Absent if the figure is only for information. */
  readonly goal?: { readonly text: string; readonly isMet: boolean };
}

export interface Result {
  readonly fault: Period;
  readonly figures: readonly Figure[];
}

const MESSAGE_CHARS = 150;

export const inSeconds = (ms: number): string =>
  Number.isFinite(ms) ? `${(ms / 1000).toFixed(1)} s` : 'never';

export const within = (what: string, ms: number, goalMs: number): Figure => ({
  what,
  seen: inSeconds(ms),
  goal: { text: `at most ${goalMs / 1000} s`, isMet: ms <= goalMs },
});

export const atMost = (what: string, count: number, goal: number, total?: number): Figure => ({
  what,
  seen: total === undefined ? String(count) : `${count} of ${total}`,
  goal: { text: goal === 0 ? 'none' : `at most ${goal}`, isMet: count <= goal },
});

export const noneFails = (what: string, calls: readonly Call[]): Figure =>
  atMost(what, calls.filter(isFailed).length, 0, calls.length);

export const expected = (what: string, seen: string, goal: string): Figure => ({
  what,
  seen,
  goal: { text: goal, isMet: seen === goal },
});

export const yesOrNo = (value: boolean): string => (value ? 'yes' : 'no');

export function formatFigure({ what, seen, goal }: Figure): string {
  if (goal === undefined) return `  ${what.padEnd(58)} ${seen}`;
  return `  ${what.padEnd(58)} ${seen.padEnd(12)} goal: ${goal.text.padEnd(14)} ${goal.isMet ? 'met' : 'MISSED'}`;
}

/** Returns a row for each client with its calls during the fault, then the causes of failures, then the figures. */
export function formatResult(calls: readonly Call[], { fault, figures }: Result): string[] {
  const row = (title: string, cells: readonly (string | number)[]): string =>
    `  ${title.padEnd(14)}${cells.map((cell) => String(cell).padStart(14)).join('')}`;
  const later = { fromMs: fault.untilMs, untilMs: Number.POSITIVE_INFINITY };
  const clients = [...byClient(sentIn(calls, { ...later, fromMs: fault.fromMs }))];
  const rows = clients
    .toSorted(([one], [other]) => one.localeCompare(other))
    .map(([client, all]) => {
      const during = sentIn(all, fault);
      const after = sentIn(all, later);
      return row(client, [
        during.length,
        during.filter(isFailed).length,
        inSeconds(Math.max(0, ...during.map(latencyOf))),
        inSeconds(recoveryMs(all, fault)),
        `${after.filter(isFailed).length} of ${after.length}`,
      ]);
    });
  const failed = clients.flatMap(([, all]) => all.filter(isFailed));
  const causes = [...Map.groupBy(failed, causeOf)].map(([cause, { length, 0: first }]) => {
    const message = first === undefined ? '' : messageOfCall(first).replace(/\s+/g, ' ');
    return `  ${String(length).padStart(5)} x ${cause}${message && `: ${message.slice(0, MESSAGE_CHARS)}`}`;
  });
  const head = row('client', ['calls', 'failed', 'longest', 'recovery', 'failed later']);
  return [head, ...rows, ...causes, ...figures.map(formatFigure)];
}
