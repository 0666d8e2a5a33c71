/** The thread that unpacks one bundle. */
import { parentPort, workerData } from 'node:worker_threads';
import { extract } from './extract.ts';
import { archiveFaultOf } from './member.ts';
import type { UnpackReport } from './unpack-thread.ts';

const REPORT_BYTES = 4 * 1024 ** 2;
const report = (message: UnpackReport): void => parentPort?.postMessage(message);

let bytes = 0;
let reported = 0;
try {
  await extract(workerData, (increase) => {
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
