/**
 * Handles interrupt signals. One Ctrl-C can arrive several times, because the terminal signals the whole process group
 * and npm and the launcher forward it too. Signals within `SAME_PRESS_MS` therefore count as one key press.
 */
import { EXIT, type ExitCode } from './exit-codes.ts';
import { note } from './output.ts';

const SAME_PRESS_MS = 400;
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
/** The time limit for finding the run's id after an interrupt. It is short, because the user wants to exit. */
const LOOK_UP_MS = 2_000;

const exitCodeOf = (signal: NodeJS.Signals): ExitCode =>
  signal === 'SIGTERM' ? EXIT.TERMINATED : EXIT.INTERRUPTED;

type OnSignal = (signal: NodeJS.Signals) => void;

/**
 * Calls `first` on the first signal. A second signal calls `skipWait`, which returns true if it cut a wait short. If
 * it returns false, the process exits immediately. Returns a function that removes the handlers.
 */
export function onInterrupt(
  first: OnSignal,
  {
    signals = SIGNALS,
    skipWait = () => false,
  }: { readonly signals?: readonly NodeJS.Signals[]; readonly skipWait?: () => boolean } = {},
): () => void {
  let pressedAtMs: number | null = null;
  const listener: OnSignal = (signal) => {
    const nowMs = performance.now();
    if (pressedAtMs !== null && nowMs - pressedAtMs <= SAME_PRESS_MS) return;
    const isFirst = pressedAtMs === null;
    pressedAtMs = nowMs;
    if (isFirst) first(signal);
    else if (!skipWait()) process.exit(exitCodeOf(signal));
  };
  for (const signal of signals) process.on(signal, listener);
  return () => {
    for (const signal of signals) process.removeListener(signal, listener);
  };
}

/**
 * Waits for a run's result. On an interrupt the run continues, and the user is told its id and how to cancel it.
 * @param findRun returns the run's id, or null if it is unknown
 */
export async function untilInterrupted<T>(
  work: Promise<T>,
  findRun: () => Promise<string | null>,
): Promise<T> {
  const forget = onInterrupt(async (signal) => {
    const late = new Promise<null>((resolve) => setTimeout(resolve, LOOK_UP_MS, null));
    const id = await Promise.race([findRun().catch(() => null), late]);
    note(
      id === null
        ? 'interrupted; the run continues if the node accepted it: "fsched runs" lists it, "fsched cancel RUN" stops it'
        : `interrupted; run ${id} continues: "fsched logs ${id}" follows it, "fsched cancel ${id}" stops it`,
    );
    process.exit(exitCodeOf(signal));
  });
  return work.finally(forget);
}
