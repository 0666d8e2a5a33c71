/** Standard error as the destination of the daemon's log. */
import { writeSync } from 'node:fs';

const STDERR = 2;

/**
 * Drops and counts lines that cannot be written, for example to a full disk. Pino's own stream would crash the process
 * or retry forever.
 * @param present formats a JSON line
 * @param write behaves like `writeSync` on standard error
 */
export function makeLogStream(
  present = (line: string): string => line,
  write = (bytes: Uint8Array): number => writeSync(STDERR, bytes),
): { write(line: string): void } {
  let lost = 0;
  const writeAll = (text: string): boolean => {
    let bytes: Uint8Array = Buffer.from(text);
    try {
      while (bytes.length > 0) bytes = bytes.subarray(write(bytes));
      return true;
    } catch {
      return false;
    }
  };
  return {
    write(line) {
      const loss = `${JSON.stringify({ level: 40, lost, msg: 'log lines were dropped' })}\n`;
      // Start with a line break, in case the last line was only partly written.
      const lossNotice = lost === 0 ? '' : `\n${present(loss)}`;
      if (writeAll(lossNotice + present(line))) lost = 0;
      else lost += 1;
    },
  };
}
