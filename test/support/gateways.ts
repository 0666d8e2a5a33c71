/** Finds the gateway processes of a daemon. */
import { readFileSync } from 'node:fs';
import { orNull } from '../../node/base/lib/or-null.ts';

/** Whether the process is a live gateway. It is false once the process has exited, even before it is reaped. */
export const isGateway = (pid: number): boolean =>
  orNull(() => readFileSync(`/proc/${pid}/cmdline`, 'latin1'))?.startsWith('fsched gateway') === true;

export const gatewaysOf = (pid: number): number[] =>
  (readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1').match(/\d+/g) ?? [])
    .map(Number)
    .filter(isGateway);
