/** Chooses the users that programs run as. Programs never run as root unless the operator asks for that explicitly. */
import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { userInfo } from 'node:os';
import { promisify } from 'node:util';
import { orNull } from '../../base/lib/or-null.ts';
import {
  chooseDefaultRange,
  findTaken,
  formatUidRange,
  type UidRange,
  WIDE_RUN_UIDS,
} from '../../base/os/uid-range.ts';
import { IsolationError, type IsolationOptions, type RunUser } from './types.ts';

const run = promisify(execFile);

/** The daemon's own user, one other user for all runs, or a user per run from a range. */
export type Identity =
  | { readonly kind: 'daemon' | 'other'; readonly user: RunUser }
  | { readonly kind: 'own'; readonly range: UidRange };

/** Applies the default: if the daemon is root and nothing is configured, each run gets its own user. */
export function chooseRunAs({
  runAs,
  runUids,
}: {
  readonly runAs: string | null;
  readonly runUids: UidRange | null;
}): IsolationOptions['runAs'] {
  return runAs ?? runUids ?? (process.geteuid?.() === 0 ? WIDE_RUN_UIDS : null);
}

/**
 * Resolves the configured user or uid range. The default range is narrowed if the machine does not have it.
 * @throws IsolationError USER if the user does not exist, the uids are taken, or the daemon cannot switch users
 */
export async function resolveIdentity(runAs: IsolationOptions['runAs']): Promise<Identity> {
  const own = ownUser();
  if (runAs === null) return { kind: 'daemon', user: own };
  if (typeof runAs !== 'string') return { kind: 'own', range: await checkRange(runAs) };
  const user = runAs === own.name ? own : await lookUp(runAs);
  if (user === null) {
    throw new IsolationError(
      'USER',
      `there is no user "${runAs}" on this machine to run programs as; create it, or choose another with --run-as`,
    );
  }
  if (user.uid === own.uid) return { kind: 'daemon', user };
  if (own.uid !== 0) {
    throw new IsolationError(
      'USER',
      `only root can run programs as another user: leave --run-as out, or start the node as root or as "${runAs}"`,
    );
  }
  return { kind: 'other', user };
}

/** Returns a warning about the risks of this choice of user, or null if there are none. */
export function warningOf(identity: Identity, sandboxed: boolean): string | null {
  if (identity.kind === 'own') return null;
  const { name, uid } = identity.user;
  if (identity.kind === 'other') {
    const consequence = sandboxed ? '' : ', and can read, write and kill each other';
    return `runs are not isolated from each other: all run as ${name}${consequence}; leave --run-as out`;
  }
  if (sandboxed) return null;
  const rights =
    uid === 0 ? 'have full control of this machine' : 'can read its token and keys and act in its place';
  return `programs run as the user of the node (${name}) without a sandbox and ${rights}: enable user namespaces, or start the node as root without --run-as`;
}

async function checkRange(wanted: UidRange): Promise<UidRange> {
  if (process.geteuid?.() !== 0) {
    throw new IsolationError(
      'USER',
      `only root can give runs users of their own: leave --run-uids ${formatUidRange(wanted)} out`,
    );
  }
  const read = (path: string) => readFile(path, 'utf8').catch(() => '');
  const [users, groups, subUids, subGids, loginDefs, ...maps] = await Promise.all([
    readTable('passwd'),
    readTable('group'),
    read('/etc/subuid'),
    read('/etc/subgid'),
    read('/etc/login.defs'),
    read('/proc/self/uid_map'),
    read('/proc/self/gid_map'),
  ]);
  const tables = { users, groups, subIds: `${subUids}\n${subGids}` };
  // A configured range is another object, even if it has the same ids, and is never replaced.
  const range = wanted === WIDE_RUN_UIDS ? chooseDefaultRange(tables, { loginDefs, maps }) : wanted;
  const taken = findTaken(range, tables);
  if (taken === null) return range;
  throw new IsolationError(
    'USER',
    `the user ids ${formatUidRange(range)} for runs overlap ${taken}; choose a free range with --run-uids FIRST-LAST`,
  );
}

/** Reads the user or group database with `getent`, which also lists the entries of directory services. */
async function readTable(name: 'passwd' | 'group'): Promise<string> {
  const listed = run('getent', [name], { maxBuffer: 64 * 1024 ** 2, timeout: 10_000 }).then(
    ({ stdout }) => stdout,
  );
  return listed.catch(() => readFile(`/etc/${name}`, 'utf8').catch(() => ''));
}

/** Returns the daemon's own user. A user without a passwd entry, as is common in containers, is named by its uid. */
function ownUser(): RunUser {
  const uid = process.geteuid?.() ?? -1;
  const gid = process.getegid?.() ?? -1;
  return { name: orNull(() => userInfo().username) ?? String(uid), uid, gid };
}

/** Looks up a user with `id`, which also finds the users of directory services. */
async function lookUp(name: string): Promise<RunUser | null> {
  if (!/^[A-Za-z0-9_][\w.@-]*\$?$/.test(name)) return null;
  try {
    const [uid, gid] = await Promise.all(
      ['-u', '-g'].map(async (what) => Number((await run('id', [what, '--', name])).stdout)),
    );
    if (uid === undefined || gid === undefined || !Number.isInteger(uid) || !Number.isInteger(gid))
      return null;
    return { name, uid, gid };
  } catch {
    return null;
  }
}
