/** The isolation features of this machine. Each skip condition is false, or the reason to skip. */
import { spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { userInfo } from 'node:os';
import { orNull } from '../../../../../node/base/lib/or-null.ts';
import type { UidRange } from '../../../../../node/base/os/uid-range.ts';
import type { IsolationOptions } from '../../../../../node/worker/isolation/types.ts';

const isRoot = process.geteuid?.() === 0;

export const NEEDS_ROOT = isRoot ? false : 'only root can run programs as another user';

/** The user who runs the tests. In a container it may be a uid without a name. */
export const OWN_USER = orNull(() => userInfo().username) ?? String(process.geteuid?.());

/** Whether the user who runs the tests can create mount namespaces. */
export const HAS_NAMESPACES =
  spawnSync('unshare', [...(isRoot ? ['--mount', '--pid', '--fork'] : ['--user', '--mount']), 'true'])
    .status === 0;

export const NO_SANDBOX = !HAS_NAMESPACES && 'this user cannot create namespaces';

/** Returns a random range of uids, so that tests do not collide. */
export function rangeOf(count: number): UidRange {
  const first = 1_900_000_000 + randomInt(50_000_000);
  return { first, last: first + count - 1 };
}

/** A run without isolation and one with all of it, each with the reason to skip it. */
export const ISOLATION_MODES: readonly [string, () => Partial<IsolationOptions>, string | false][] = [
  ['without a sandbox', () => ({}), false],
  ['in a sandbox, with users of their own', () => ({ sandbox: 'on', runAs: rangeOf(8) }), NEEDS_ROOT],
];

/** The users as whom this machine can run a sandbox. */
export const sandboxUsers = (): [string, IsolationOptions['runAs']][] =>
  isRoot
    ? [
        ['a user of its own', rangeOf(4)],
        ['root', 'root'],
      ]
    : [["the node's user", null]];
