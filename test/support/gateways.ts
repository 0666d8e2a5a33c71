/** Finds the gateway processes of a daemon. */
import { readFileSync } from 'node:fs';
import { orNull } from '../../node/lib/or-null.ts';

/** False once it has exited, even if no process has reaped it. */
export const isGateway = (pid: number): boolean =>
  orNull(() => readFileSync(`/proc/${pid}/cmdline`, 'latin1'))?.startsWith('fsched gateway') === true;

export const gatewaysOf = (pid: number): number[] =>
  (readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1').match(/\d+/g) ?? [])
    .map(Number)
    .filter(isGateway);
