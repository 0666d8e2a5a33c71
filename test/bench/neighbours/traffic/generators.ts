/** Generates the neighbour's load at ordinary priority: with wrk where it can, and otherwise with paced clients. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { temporaryDirectory } from '../../processes.ts';
import { startHost, startInSession } from './children.ts';
import type { Load } from './loads.ts';
import { pacedClients } from './paced-client.ts';
import { bytesOf, type Front, type Request, requestOf } from './requests.ts';

export interface Work {
  /** The requests or messages that succeeded. */
  readonly done: number;
  /** The bytes of responses. */
  readonly bytes: number;
  /** The responses with an error status. */
  readonly refused: number;
  /** The connections that failed. */
  readonly broken: number;
  readonly seconds: number;
}

export interface PacedOrder {
  readonly load: Load;
  readonly request: Request;
}

type Stop = () => Promise<Work>;

async function startWrk(
  stack: AsyncDisposableStack,
  { entry, shape }: Load,
  request: Request,
): Promise<Stop> {
  const file = join(await temporaryDirectory(stack, 'request'), 'request');
  // Like an SDK, the client gives each call an id.
  const id = entry.credentials === 'signature' && { 'amz-sdk-invocation-id': `${randomUUID()}-COUNT` };
  await writeFile(file, bytesOf({ ...request, headers: { ...request.headers, ...id } }, shape.up?.piece));
  const flags = ['-t1', `-c${shape.connections}`, '-d1h', '-s', join(import.meta.dirname, 'raw.lua')];
  const child = await startInSession(stack, ['wrk', ...flags, request.origin, '--', file], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const output = text(child.stdout ?? assert.fail());
  return async () => {
    child.kill('SIGINT');
    return JSON.parse(/^\{.*/m.exec(await output)?.[0] ?? assert.fail('wrk ended without a result'));
  };
}

async function startPaced(stack: AsyncDisposableStack, load: Load, request: Request): Promise<Stop> {
  const send = await startHost(stack, 'paced-host.ts');
  await send({ load, request } satisfies PacedOrder);
  return () => send('report');
}

/** Starts a load, which lasts at most until `stack` is disposed of. */
export function startLoad(stack: AsyncDisposableStack, load: Load, front: Front): Promise<Stop> {
  const { entry, shape } = load;
  const isPaced = entry.isWebSocket || shape.up?.pause !== undefined || shape.readPauseMs !== undefined;
  return (isPaced ? startPaced : startWrk)(stack, load, requestOf(load, front));
}

/** Sends one request of a load at full speed, and checks the response, which wrk does not. */
export async function checkLoad(load: Load, front: Front): Promise<void> {
  const { up, down } = load.shape;
  const shape = {
    ...load.shape,
    ...(up && { up: { bytes: up.bytes } }),
    ...(down && { down: { ...down, pause: 0 } }),
  };
  const { readPauseMs: _, ...unpaced } = shape;
  // A WebSocket would stay open, and the paced clients check its replies anyway.
  const quick = { ...load, entry: { ...load.entry, isWebSocket: false }, shape: unpaced };
  let received = 0;
  await pacedClients(quick, requestOf(quick, front), (bytes) => {
    received += bytes;
  })()();
  assert.ok(received >= (down?.bytes ?? 1), `the response of ${load.name} has only ${received} bytes`);
}
