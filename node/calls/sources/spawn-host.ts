/** Starts the event source thread. */
import { Worker } from 'node:worker_threads';
import { reasonOf } from '../../base/net/broker.ts';
import type { SpawnHost } from './runner.ts';

const PROGRAM = import.meta.url.endsWith('.ts') ? './source-worker.ts' : './source-worker.js';
/** A broker can send a batch that expands without limit. That ends the thread, and not the daemon. */
const MAX_HEAP_MB = 2048;
/** The AWS SDK must find nothing of the node's own identity. */
const ENVIRONMENT = {
  AWS_CONFIG_FILE: '/dev/null',
  AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
  AWS_EC2_METADATA_DISABLED: 'true',
};

export const spawnHost: SpawnHost = (onMessage, onEnd) => {
  const worker = new Worker(new URL(PROGRAM, import.meta.url), {
    name: 'sources',
    execArgv: [],
    env: ENVIRONMENT,
    resourceLimits: { maxOldGenerationSizeMb: MAX_HEAP_MB, maxYoungGenerationSizeMb: 32 },
  });
  let cause = 'it exited';
  worker.on('message', onMessage).once('exit', () => onEnd(cause));
  worker.on('error', (error) => {
    cause = reasonOf(error);
  });
  return {
    send: (message) => worker.postMessage(message),
    end: async () => void (await worker.terminate()),
  };
};
