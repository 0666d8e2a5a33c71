/**
 * The errors of calls that get no response from their handler. The type names follow AWS Lambda where it has an
 * equivalent.
 */
import { constants } from 'node:os';
import type { HandlerException } from '../../../protocols/schema/function.ts';
import type { CallFailure } from '../../../protocols/schema/invocation.ts';
import { formatBytes } from '../../base/lib/format.ts';
import type { ProcessEnd } from './launch.ts';

export interface Fault {
  readonly failure: CallFailure;
  readonly error: HandlerException;
}

const fault = (failure: CallFailure, type: string, message: string): Fault => ({
  failure,
  error: { type, message: message.slice(0, 4096), stack: '' },
});

export const timedOut = (limitMs: number): Fault =>
  fault(
    'timeout',
    'Sandbox.Timedout',
    `the handler did not return within its time limit of ${limitMs / 1000} s; raise the function's time limit`,
  );

export const stalled = (limitMs: number): Fault =>
  fault(
    'timeout',
    'Sandbox.Timedout',
    `the server sent nothing for ${limitMs / 1000} s in the middle of its response; see its logs, or give the function a time limit`,
  );

export const initTimedOut = (limitMs: number): Fault =>
  fault(
    'init',
    'Sandbox.Timedout',
    `the handler did not load within ${limitMs / 1000} s; do less work at import time, or raise the function's time limit`,
  );

export const listenTimedOut = (limitMs: number, healthPath?: string): Fault =>
  fault(
    'init',
    'Sandbox.Timedout',
    healthPath === undefined
      ? `the server accepted no connection within ${limitMs / 1000} s; make it listen on $PORT, or raise the function's time limit`
      : `the server did not become healthy within ${limitMs / 1000} s; it must listen on $PORT and answer GET ${healthPath} with a status below 400`,
  );

export const invalidFunction = (message: string): Fault =>
  fault('init', 'Runtime.InvalidEntrypoint', message);

export const logFlood = (limitBytes: number): Fault =>
  fault(
    'limit',
    'Function.LogSizeTooLarge',
    `the handler wrote more than ${formatBytes(limitBytes)} of logs in one call; log less`,
  );

export const serverDisconnected = (cause: string): Fault =>
  fault(
    'protocol',
    'Server.ConnectionError',
    `the server did not complete its response (${cause}); see its logs`,
  );

export const serverFailed = (status: number): Fault =>
  fault('exception', `Server.Status${status}`, `the server responded with the status ${status}`);

export const INSTANCE_STOPPED = fault(
  'crash',
  'Sandbox.Stopped',
  'the instance was stopped during the call; repeat the call if that is safe',
);

const HEAP_FULL = fault(
  'memory',
  'Runtime.OutOfMemory',
  "the JavaScript heap reached its limit; use less memory, or raise the function's --memory",
);

/** V8 reports a full heap and then aborts, before the process reaches its memory limit. */
export const explainAbort = (end: ProcessEnd | null, hasFullHeap: boolean): Fault | null =>
  hasFullHeap && end?.exitStatus === 128 + constants.signals.SIGABRT ? HEAP_FULL : null;

/** Marks a process that was killed while it had no call, to free its memory, its user id or its budget. */
export const EVICTED: Fault = { ...INSTANCE_STOPPED };

const overMemory = (limitBytes: number): string =>
  `exceeded its memory limit of ${formatBytes(limitBytes)}; use less memory, or raise the function's --memory and the node's --memory-limit`;

export function faultOf(end: ProcessEnd | null): Fault {
  if (end === null) return INSTANCE_STOPPED;
  if (end.outOfMemoryAtBytes !== null)
    return fault(
      'memory',
      'Runtime.OutOfMemory',
      `the handler's process ${overMemory(end.outOfMemoryAtBytes)}`,
    );
  if (end.overDisk !== null) return fault('limit', 'Function.DiskLimitExceeded', end.overDisk);
  if (end.stopReason !== undefined) return fault('crash', 'Sandbox.Stopped', end.stopReason);
  const cause = end.signal === null ? `exited with status ${end.exitStatus}` : `was killed by ${end.signal}`;
  return fault(
    'crash',
    'Runtime.ExitError',
    `the process ${cause} before the handler returned; see its logs`,
  );
}

export function describeWorkerEnd(fault: Fault | null, end: ProcessEnd | null): string {
  const cause = fault ?? faultOf(end);
  if (cause.failure === 'memory' && end?.outOfMemoryAtBytes)
    return `it ${overMemory(end.outOfMemoryAtBytes)}`;
  if (cause.failure !== 'crash') return cause.error.message;
  if (end?.stopReason !== undefined) return end.stopReason;
  if (end?.killed) return 'it was killed, because it did not exit within its grace period';
  return end?.signal
    ? `it was killed by ${end.signal}`
    : `it exited with status ${end?.exitStatus ?? 'unknown'}`;
}
