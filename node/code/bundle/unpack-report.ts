/** The messages that an unpacking thread sends to the daemon. */
import { parentPort } from 'node:worker_threads';
import { archiveFaultOf } from './member.ts';

export type UnpackReport = { readonly bytes: number; readonly isDone: boolean } | { readonly fault: string };

const REPORT_BYTES = 4 * 1024 ** 2;
const report = (message: UnpackReport): void => parentPort?.postMessage(message);

/** The main function of an unpacking thread. `unpack` calls its argument with each increase in disk usage. */
export async function reportUnpacking(
  unpack: (onUsage: (bytes: number) => void) => Promise<void>,
): Promise<void> {
  let bytes = 0;
  let reported = 0;
  try {
    await unpack((increase) => {
      bytes += increase;
      if (bytes - reported < REPORT_BYTES) return;
      reported = bytes;
      report({ bytes, isDone: false });
    });
    report({ bytes, isDone: true });
  } catch (error) {
    const fault = archiveFaultOf(error);
    if (fault === null) throw error;
    report({ fault });
  }
}
