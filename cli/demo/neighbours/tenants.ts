/** Deploys and calls the functions of an experiment on a real node. */
import { writeFile } from 'node:fs/promises';
import type { IncomingHttpHeaders } from 'node:http';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Deployment } from '../../../client/index.ts';
import { ApiClient } from '../../api-client.ts';
import { Encoded } from '../../api-request.ts';
import type { DeployFields } from '../../deploy/deploy-code.ts';
import { note } from '../../output.ts';
import { waitFor } from '../demo-cluster.ts';
import { type Call, type CallPattern, calibrate, type Neighbour, type Rig, TARGET } from './experiment.ts';
import { type Program, streamProgram } from './programs.ts';

/** The victim gets ordinary calls for at least this long before it is timed, and at most that long. */
const WARM_UP = { leastMs: 10_000, mostMs: 60_000 };
const STREAMERS = 4;
const STREAM_MIB = 64;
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
export async function deployStreamers(
  client: ApiClient,
  name: string,
  program = streamProgram(STREAM_MIB),
  count = STREAMERS,
): Promise<Neighbour> {
  const functions = Array.from({ length: count }, (_, index) => `${name}-${index}`);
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
  readonly pace: CallPattern;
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
  const rig = rigOf(node, async (hasTarget, steps) => {
    const name = hasTarget ? 'target' : 'plain';
    const { value, clientMs, headers } = await invoke<{ ms: number }>(client, name, { steps });
    return { clientMs, handlerMs: value.ms, ...readCacheHeader(headers) };
  });
  const victim = { client, rig, pace: await calibrate(rig), task };
  await warmUp(victim, async () => Boolean((await readInterference(client, task.task_id)).sensitivity));
  return victim;
}

export function rigOf({ setTimeSharing, keepAwake }: MeasuredNode, call: Rig['call']): Rig {
  return { call, setTimeSharing, keepAwake, sleep, nowMs: Date.now };
}

export function readCacheHeader(headers: IncomingHttpHeaders): Pick<Call, 'isTimeShared' | 'cache'> {
  const header = String(headers['fsched-cache']);
  const ways = Number(/\bways=(\d+)/.exec(header)?.[1]);
  const enforcement = /\benforcement=(\w+)/.exec(header)?.[1];
  return {
    isTimeShared: header.includes('time-shared'),
    ...(enforcement && { cache: { ways, enforcement } }),
  };
}

/** Calls the victim until the node has observed it. If that takes too long, it prints a warning and returns. */
export async function warmUp(
  { rig, pace }: Pick<Victim, 'rig' | 'pace'>,
  isObserved: () => Promise<boolean>,
): Promise<void> {
  const startMs = performance.now();
  for (let elapsedMs = 0; elapsedMs < WARM_UP.mostMs; elapsedMs = performance.now() - startMs) {
    if (elapsedMs > WARM_UP.leastMs && (await isObserved())) return;
    for (const hasTarget of [false, true]) await rig.call(hasTarget, pace.steps);
    await sleep(pace.pauseMs);
  }
  note('the node could not observe the function, so it has no prediction; "fsched doctor" says why');
}

export async function readInterference(
  client: ApiClient,
  taskId: string,
): Promise<Partial<Record<'sensitivity' | 'pressure', { readonly value: number } | null>>> {
  const explained = await client.text('/predictor/explain', { query: { task_id: taskId, input_size: 0 } });
  return JSON.parse(explained).interference ?? {};
}
