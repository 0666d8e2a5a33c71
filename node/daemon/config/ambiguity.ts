/** Finds valid values that probably do not mean what their author intended. Pure. */
import { isAmbiguousNumber, readNumber } from '../../../protocols/input/number.ts';

export interface Ambiguity {
  /** A message that says how the value was interpreted, and what to write instead. */
  readonly message: string;
  /** Whether the intended value may be far larger. An option that deletes data rejects such a value. */
  readonly isUnsafe: boolean;
}

const DAY_MS = 86_400_000;
const UNITS = { day: DAY_MS, hour: 3_600_000, minute: 60_000, second: 1000 };

function describeDuration(ms: number): string {
  const [unit, factor] = Object.entries(UNITS).find(([, each]) => ms >= each) ?? ['millisecond', 1];
  return `${Number((ms / factor).toFixed(2))} ${unit}${ms === factor ? '' : 's'}`;
}

/** Whether lowering this option discards results, logs or files. */
export const deletesData = (key: string): boolean => key.startsWith('keep') || key === 'outputLimitBytes';

/**
 * Checks whether `text` is an ambiguous value for an option.
 * @param option the option's key, which may name the unit, and its placeholder: TIME, SIZE or N
 * @param parsed the value that `text` was parsed to
 */
export function findAmbiguity(
  { key, value: kind }: { readonly key: string; readonly value: string },
  text: string,
  parsed: number,
): Ambiguity | null {
  const meaning = kind === 'TIME' ? describeDuration(parsed) : kind === 'SIZE' ? `${parsed} bytes` : parsed;
  const found = (advice: string, isUnsafe = true): Ambiguity => ({
    message: `${text} means ${meaning}; ${advice}`,
    isUnsafe,
  });
  const number = readNumber(text);
  if (text.match(/[\d._]+/g)?.some(isAmbiguousNumber))
    return found('the point is a decimal point, so write thousands without a separator');
  if (kind === 'N') return number.ok && number.value !== parsed ? found('write a whole number') : null;
  if (kind === 'SIZE')
    return number.ok && parsed > 0 && parsed < 1024 && !key.endsWith('Bytes')
      ? found(`add a unit, such as ${text}MiB`)
      : null;
  if (kind !== 'TIME') return null;
  const months = 'write min for minutes, and months in days, such as 180d';
  if (/[\d\s]M(?![A-Za-z])/.test(text)) return found(months);
  if (deletesData(key) && /^\d+\s*m$/.test(text)) return found(months, false);
  if (!number.ok || parsed === 0 || key.endsWith('Ms')) return null;
  return found(`add a unit, such as ${text}s or ${text}ms`, parsed < DAY_MS);
}
