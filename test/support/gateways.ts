/** Finds the gateway processes of a daemon. */
import { readFileSync } from 'node:fs';
import { orNull } from '../../node/lib/or-null.ts';

export const gatewaysOf = (pid: number): number[] =>
  (readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1').match(/\d+/g) ?? [])
    .map(Number)
    .filter((child) =>
      orNull(() => readFileSync(`/proc/${child}/cmdline`, 'latin1'))?.startsWith('fsched gateway'),
    );
