/** The thread that unpacks one bundle. */
import { workerData } from 'node:worker_threads';
import { extract } from './extract.ts';
import { reportUnpacking } from './unpack-report.ts';

await reportUnpacking((onUsage) => extract(workerData, onUsage));
