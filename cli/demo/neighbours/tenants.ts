/** Deploys and calls the functions of an experiment on a real node. */
import { writeFile } from 'node:fs/promises';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Deployment } from '../../../client/index.ts';
import { ApiClient } from '../../api-client.ts';
import { Encoded } from '../../api-request.ts';
import type { DeployFields } from '../../deploy/deploy-code.ts';
import { note } from '../../output.ts';
import { waitFor } from '../demo-cluster.ts';
import { calibrate, type Neighbour, type Pace, type Rig, TARGET } from './experiment.ts';
import { type Program, STREAM } from './programs.ts';

/** The victim gets ordinary calls for at least this long before it is timed, and at most that long. */
const WARM_UP = { leastMs: 10_000, mostMs: 60_000 };
const STREAMERS = 4;
const STREAM_CPU_MS = 300;
/** The time from the first requests until the streamers compute. */
const LEAD_MS = 200;

export interface MeasuredNode {
  readonly rest: string;
  readonly apiToken: string;
  setTimeSharing(isOn: boolean): Promise<void>;
  readonly keepAwake: Rig['keepAwake'];
}

/** Returns a function that sets `--cache-time-sharing` in a node's `--config` file, and waits for the reload. */
export function timeSharingSwitch(configFile: string, reload: () => void, readLog: () => string) {
  const countReloads = () => readLog().split('configuration reloaded').length;
  return async (isOn: boolean): Promise<void> => {
    const before = countReloads();
    await writeFile(configFile, JSON.stringify({ cacheTimeSharing: isOn ? 'on' : 'off' }));
    reload();
    await waitFor('the node to reload its configuration', async () => countReloads() > before || null);
  };
}

/** Creates or updates a tenant, and returns a client that acts as it. */
export async function addTenant(node: MeasuredNode, name: string, weight = 1): Promise<ApiClient> {
  const token = async () => node.apiToken;
  const options = { api: node.rest, token, caFile: null, traceparent: null, timeoutMs: null };
  await new ApiClient({ ...options, tenant: null }).put('/tenants/{name}', {
    path: { name },
    body: { weight },
  });
  return new ApiClient({ ...options, tenant: name });
}

export async function deploy(client: ApiClient, program: Program, fields: DeployFields): Promise<Deployment> {
  const file = new Encoded(Buffer.from(program.source), 'application/octet-stream');
  const { sha256 } = await client.post('/files', { body: file });
  const body = { sha256, file_name: program.fileName, ...fields };
  const deployed = await client.post('/functions', { body });
  if ('stage' in deployed) throw new Error(`the deployment of ${program.fileName} did not finish`);
  return deployed;
}

export async function invoke<Value>(client: ApiClient, name: string, event: object, durable = false) {
  const request = { path: { name }, query: durable ? { durable } : {}, body: event };
  const startMs = performance.now();
  const response = await client.open('post', '/functions/{name}/invoke', request);
  const value = (await json(response)) as Value;
  return { value, clientMs: performance.now() - startMs, headers: response.headers };
}

/** Deploys busy functions, each with one client that calls it directly, or durably if they are named `runs`. */
export async function deployStreamers(client: ApiClient, name: string, program = STREAM): Promise<Neighbour> {
  const functions = Array.from({ length: STREAMERS }, (_, index) => `${name}-${index}`);
  const stream = async (each: string) =>
    (await invoke<number[]>(client, each, { cpu_ms: STREAM_CPU_MS }, name === 'runs')).value;
  for (const each of functions) await deploy(client, program, { name: each });
  await Promise.all(functions.map(stream));
  const start = async () => {
    let isStopped = false;
    const finishedMs: number[] = [];
    const running = Promise.all(
      functions.map(async (each) => {
        while (!isStopped) finishedMs.push(...(await stream(each)));
      }),
    );
    await Promise.race([running, sleep(LEAD_MS)]);
    return async () => {
      isStopped = true;
      await running;
      return finishedMs;
    };
  };
  return { name, start };
}

export interface Victim {
  readonly client: ApiClient;
  readonly rig: Rig;
  readonly pace: Pace;
  /** The task of the copy that has a target. */
  readonly task: Deployment;
}

/**
 * Deploys a victim without and with a target, and calls both until the node has observed them.
 * @param program a handler that takes `{ steps }`, and returns its own duration as `{ ms }`
 */
export async function deployVictim(
  node: MeasuredNode,
  program: Program,
  fields: DeployFields = {},
): Promise<Victim> {
  const client = await addTenant(node, 'victim');
  const settings = { ...fields, max_instances: 1 };
  await deploy(client, program, { ...settings, name: 'plain' });
  const task = await deploy(client, program, { ...settings, name: 'target', max_slowdown: TARGET });
  const rig: Rig = {
    async call(hasTarget, steps) {
      const name = hasTarget ? 'target' : 'plain';
      const { value, clientMs, headers } = await invoke<{ ms: number }>(client, name, { steps });
      return {
        clientMs,
        handlerMs: value.ms,
        isTimeShared: String(headers['fsched-cache']).includes('time-shared'),
      };
    },
    setTimeSharing: node.setTimeSharing,
    keepAwake: node.keepAwake,
    sleep,
    nowMs: Date.now,
  };
  const pace = await calibrate(rig);
  const startMs = performance.now();
  for (let elapsedMs = 0; elapsedMs < WARM_UP.mostMs; elapsedMs = performance.now() - startMs) {
    if (elapsedMs > WARM_UP.leastMs && (await readInterference(client, task.task_id)).sensitivity)
      return { client, rig, pace, task };
    for (const hasTarget of [false, true]) await rig.call(hasTarget, pace.steps);
    await sleep(pace.pauseMs);
  }
  note('the node could not observe the function, so it will pause no neighbour; "fsched doctor" says why');
  return { client, rig, pace, task };
}

export async function readInterference(
  client: ApiClient,
  taskId: string,
): Promise<Partial<Record<'sensitivity' | 'pressure', { readonly value: number } | null>>> {
  const explained = await client.text('/predictor/explain', { query: { task_id: taskId, input_size: 0 } });
  return JSON.parse(explained).interference ?? {};
}
