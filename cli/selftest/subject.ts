/** Deploys and calls the function that `fsched selftest calls` times: a built-in one, or the user's own. */
import { buffer } from 'node:stream/consumers';
import type { Deployment } from '../../client/index.ts';
import { orNull } from '../../node/base/lib/or-null.ts';
import { median } from '../../protocols/schema/statistics.ts';
import type { ApiClient } from '../api-client.ts';
import { encodeJson } from '../api-request.ts';
import {
  type Call,
  type CallPattern,
  calibrate,
  PAUSE_PER_CALL,
  type Rig,
} from '../demo/neighbours/experiment.ts';
import { searchProgram } from '../demo/neighbours/programs.ts';
import { deploy, readCacheHeader } from '../demo/neighbours/tenants.ts';
import type { DeployFields } from '../deploy/deploy-code.ts';
import { deployUpload, uploadSource } from '../deploy/upload-source.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { noteLines } from '../output.ts';

/** A shorter pause leaves too little time to count the neighbours' work. In a longer one, a partition may shrink. */
const PAUSE = { leastMs: 180, mostMs: 900 };
const PACING_CALLS = 6;

export interface OwnFunction {
  readonly path: string;
  /** JSON text. */
  readonly event: string;
}

export interface Subject {
  deploy(client: ApiClient, fields: DeployFields): Promise<Deployment>;
  call(client: ApiClient, name: string, steps: number): Promise<Call>;
  pace(rig: Rig): Promise<CallPattern>;
}

export const builtInSubject = (mib: number): Subject => ({
  deploy: (client, fields) => deploy(client, searchProgram(mib), fields),
  call: (client, name, steps) => timeCall(client, name, JSON.stringify({ steps })),
  pace: async (rig) => bounded(await calibrate(rig)),
});

export const ownSubject = ({ path, event }: OwnFunction): Subject => ({
  async deploy(client, fields) {
    const options = { report: noteLines, asks: false };
    try {
      return (await deployUpload(client, await uploadSource(client, path, fields, options), options))
        .deployed;
    } catch (cause) {
      throw CliError.because(EXIT.FAILED, `${path} did not deploy as a handler with one instance`, cause);
    }
  },
  call: (client, name) =>
    timeCall(client, name, event).catch((cause: unknown) => {
      throw CliError.because(EXIT.FAILED, `a call of ${path} failed`, cause);
    }),
  async pace(rig) {
    const timesMs: number[] = [];
    while (timesMs.length < PACING_CALLS) timesMs.push((await rig.call(false, 0)).handlerMs);
    return bounded({ steps: 0, pauseMs: PAUSE_PER_CALL * median(timesMs) });
  },
});

const bounded = ({ steps, pauseMs }: CallPattern): CallPattern => ({
  steps,
  pauseMs: Math.min(PAUSE.mostMs, Math.max(PAUSE.leastMs, pauseMs)),
});

/** A handler for URLs reports failures in its result. The time of a failure says nothing about its usual work. */
export function checkResult(json: Buffer): void {
  const status = json.includes('"statusCode"')
    ? Number(orNull(() => JSON.parse(String(json)).statusCode))
    : 0;
  if (status >= 400) throw new Error(`it returned the statusCode ${status}; give an --event that succeeds`);
}

async function timeCall(client: ApiClient, name: string, event: string): Promise<Call> {
  const startMs = performance.now();
  const response = await client.open('post', '/functions/{name}/invoke', {
    path: { name },
    body: encodeJson(event),
  });
  const result = await buffer(response);
  const clientMs = performance.now() - startMs;
  checkResult(result);
  const { headers } = response;
  if (headers['fsched-run-id'] !== undefined)
    throw new Error('it executes as a durable run, but the test needs a handler that takes direct calls');
  const handlerMs = Number(/handler;dur=([\d.]+)/.exec(String(headers['server-timing']))?.[1] ?? clientMs);
  return { clientMs, handlerMs, ...readCacheHeader(headers) };
}
