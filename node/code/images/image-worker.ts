/** The thread that unpacks one layer or writes one root file system. */
import { workerData } from 'node:worker_threads';
import { reportUnpacking } from '../bundle/unpack-report.ts';
import { type LayerRequest, unpackLayer } from './layer.ts';
import { type RootRequest, writeRoot } from './root.ts';

const request: LayerRequest | RootRequest = workerData;
await reportUnpacking(async (onUsage) =>
  'layer' in request ? unpackLayer(request, onUsage) : writeRoot(request, onUsage),
);
