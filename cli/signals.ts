/**
 * Ctrl-C and friends. One key press can arrive more than once: the terminal tells the whole process group, and
 * npm and our launcher pass on what they were told. Signals within `SAME_PRESS_MS` are therefore one.
 */
import { EXIT, type ExitCode } from './exit-codes.ts';
import { note } from './output.ts';

const SAME_PRESS_MS = 400;
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
/** Whoever interrupts wants to be gone. */
const LOOK_UP_MS = 2_000;

const exitCodeOf = (signal: NodeJS.Signals): ExitCode =>
  signal === 'SIGTERM' ? EXIT.TERMINATED : EXIT.INTERRUPTED;

type OnSignal = (signal: NodeJS.Signals) => void;

/**
 * Calls `first` at the first signal; the next ends the process at once, unless `hurry` says that there was something else
 * that it could end. Returns what takes the handlers away.
 */
export function onInterrupt(
  first: OnSignal,
  {
    signals = SIGNALS,
    hurry = () => false,
  }: { readonly signals?: readonly NodeJS.Signals[]; readonly hurry?: () => boolean } = {},
): () => void {
  let pressedAtMs: number | null = null;
  const listener: OnSignal = (signal) => {
    const nowMs = performance.now();
    if (pressedAtMs !== null && nowMs - pressedAtMs <= SAME_PRESS_MS) return;
    const isFirst = pressedAtMs === null;
    pressedAtMs = nowMs;
    if (isFirst) first(signal);
    else if (!hurry()) process.exit(exitCodeOf(signal));
  };
  for (const signal of signals) process.on(signal, listener);
  return () => {
    for (const signal of signals) process.removeListener(signal, listener);
  };
}

/**
 * Waits for what a run gives. An interrupt leaves the run as it is, and the person is told which it is and how to end
 * it.
 * @param findRun the id of the run, or null where it isn't known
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
