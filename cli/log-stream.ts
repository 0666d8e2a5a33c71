/** Standard error as the destination of the daemon's log. */
import { writeSync } from 'node:fs';

const STDERR = 2;

/**
 * What can't be written, as to a file on a full disk, is lost, and its lines are counted: the stream that the logger
 * brings along ends the process over it, or tries for ever.
 * @param present how a line of JSON is written
 * @param write as `writeSync` of standard error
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
      // A line that was cut off half-way ends here, so that the next one is whole.
      const told = lost === 0 ? '' : `\n${present(loss)}`;
      if (writeAll(told + present(line))) lost = 0;
      else lost += 1;
    },
  };
}
