/** Detects at startup which isolation this machine supports, by running test programs. */
import { randomInt } from 'node:crypto';
import { chmod, lstat, mkdir, realpath, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { fail, messageOf, type Outcome } from '../../../protocols/schema/outcome.ts';
import { TRUSTED_ONLY } from '../../../protocols/schema/trust.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import { formatUidRange } from '../../base/os/uid-range.ts';
import type { LauncherClient } from '../launcher/launcher-client.ts';
import { CgroupTree } from './cgroup-tree.ts';
import { type IsolationParts, Isolator } from './isolator.ts';
import { MemoryWatch } from './memory-watch.ts';
import { probeIsolation, probeLacks } from './probe.ts';
import type { RunCgroup } from './run-cgroup.ts';
import { resolveIdentity, warningOf } from './run-user.ts';
import { oneUser, PerRunUsers, type RunUsers } from './run-users.ts';
import { Sandbox } from './sandbox.ts';
import { filterFor } from './seccomp/filter.ts';
import { IsolationError, type IsolationOptions, UNLIMITED } from './types.ts';
import { explainUserNamespaces } from './user-namespaces.ts';

/** The warning for a sandbox without a seccomp filter. */
export const UNFILTERED =
  'system calls of programs are not filtered: seccomp does not work here, or not on this architecture';

export interface IsolationPaths {
  /** The search path for programs and tools, in the format of PATH. */
  readonly searchPath: string;
  /** The parent of the run directories. It is created if needed. */
  readonly directory: string;
  /** Replaces `directory` if programs run as another user without a sandbox. It is created if needed. */
  readonly openDirectory: string;
  /** Paths that a sandbox must never expose. */
  readonly hidden: readonly string[];
  /** A tag that is included in the names of this node's cgroups. */
  readonly tag: string;
  /** Where all daemons of the machine record their claims on per-run users. It is created if needed. */
  readonly claimsDirectory: string;
}

export interface IsolationDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly launcher: LauncherClient;
}

/**
 * Probes the machine and returns an isolator for the options.
 * @throws IsolationError if the requested isolation is unavailable
 */
export async function openIsolation(
  options: IsolationOptions,
  place: IsolationPaths,
  dependencies: IsolationDependencies,
): Promise<Isolator> {
  const identity = await resolveIdentity(options.runAs);
  const { launcher, clock } = dependencies;
  const open = async (cgroups: CgroupTree | null, cgroupFailure: string | null) => {
    const parts = {
      launcher,
      identity,
      cgroups,
      cgroupFailure,
      memoryWatch: new MemoryWatch(clock),
      clock,
    };
    const trial: Trial = { options, place, parts, dependencies, notes: [] };
    const isolator = (await openSandboxed(trial)) ?? (await openPlain(trial));
    isolator.lacks = await probeLacks(isolator, trial);
    return { trial, isolator };
  };
  // A node whose limits are all "none" still needs cgroups, for the limits that runs request.
  const tree =
    options.limits === UNLIMITED
      ? fail('no limits were requested')
      : await CgroupTree.open({ tag: place.tag }, clock);
  if (!tree.ok) return (await open(null, tree.error)).isolator;
  try {
    const { trial, isolator } = await open(tree.value, null);
    const probed = await tryInGroup(isolator, trial);
    if (probed.ok) return isolator;
    await isolator[Symbol.asyncDispose]();
    const reason = `a test program failed in one (${probed.error ?? 'it exited with an error'}); start the node as a service with Delegate=yes`;
    return (await open(null, reason)).isolator;
  } catch (error) {
    await tree.value.close();
    throw error;
  }
}

/** Tests that a sandboxed program can join a cgroup. Being able to create the cgroup does not prove that. */
async function tryInGroup(isolator: Isolator, trial: Trial): Promise<Outcome<void, string | null>> {
  let group: RunCgroup | null = null;
  try {
    group = isolator.createGroup('probe');
    return await probeIsolation(isolator, trial, group?.procsFile);
  } catch (error) {
    return fail(messageOf(error));
  } finally {
    await group?.remove();
  }
}

/** The context in which the isolation mechanisms are tried, one after another. */
interface Trial {
  readonly options: IsolationOptions;
  readonly place: IsolationPaths;
  readonly parts: Omit<IsolationParts, 'sandbox' | 'users'>;
  readonly dependencies: IsolationDependencies;
  readonly notes: string[];
}

/** Returns an isolator with a sandbox, or null if the sandbox is turned off or does not work. */
async function openSandboxed(trial: Trial): Promise<Isolator | null> {
  const { options, place, notes } = trial;
  if (options.sandbox === 'off') return null;
  const root = await makeRoot(place.directory, 0o700);
  let refused: string | null = null;
  for (const filter of new Set([filterFor(process.arch), null])) {
    const isolator = await sandboxedIsolator(trial, root, filter);
    const tried = await probeIsolation(isolator, trial);
    if (tried.ok) return isolator;
    refused ??= tried.error;
  }
  const remedy =
    explainUserNamespaces(trial.parts.launcher.path) ??
    'enable user namespaces, or in a container grant SYS_ADMIN and NET_ADMIN';
  const why = `a test program failed to start in one${refused === null ? '' : `, because ${refused}`}; ${remedy}`;
  if (options.sandbox === 'on') {
    const message = `--sandbox on needs a sandbox, but ${why}; or use --sandbox auto or off`;
    throw new IsolationError('SANDBOX', message, { cause: why });
  }
  notes.push(`programs run without a sandbox: ${why}; ${TRUSTED_ONLY}`);
  return null;
}

async function openPlain(trial: Trial): Promise<Isolator> {
  const { place, parts } = trial;
  const { identity } = parts;
  const changes = identity.kind !== 'daemon';
  // Other users must be able to traverse the directory, but not to list it.
  const root = changes ? await makeRoot(place.openDirectory, 0o711) : await makeRoot(place.directory, 0o700);
  const isolator = await isolatorOf(trial, null, root);
  if (!changes || (await probeIsolation(isolator, trial)).ok) return isolator;
  const user = identity.kind === 'own' ? formatUidRange(identity.range) : `"${identity.user.name}"`;
  throw new IsolationError(
    'WORK_DIRECTORY',
    `programs can't be run as ${user} in ${root}: set --work-dir to a directory that other users can access, or use --run-as root`,
  );
}

async function sandboxedIsolator(trial: Trial, root: string, filter: Uint8Array | null): Promise<Isolator> {
  const { options, place, parts } = trial;
  const { searchPath, directory, hidden } = place;
  const privileged = process.geteuid?.() === 0;
  const sandbox = new Sandbox({
    network: options.sandboxNetwork,
    filter,
    privileged,
    dropCapabilities: privileged && parts.identity.kind === 'daemon',
    searchPath,
    hidden: [...hidden, directory],
    root,
  });
  return isolatorOf(trial, sandbox, root);
}

async function isolatorOf(trial: Trial, sandbox: Sandbox | null, root: string): Promise<Isolator> {
  const { options, parts } = trial;
  const shared = warningOf(parts.identity, sandbox !== null);
  const unfiltered = sandbox !== null && sandbox.filter === null ? UNFILTERED : null;
  const notes = [...trial.notes, ...[shared, unfiltered].filter((note) => note !== null)];
  const users = await openUsers(trial, sandbox === null);
  return new Isolator(options, { ...parts, users, sandbox }, { root, notes });
}

async function openUsers({ place, parts, dependencies }: Trial, reachesShared: boolean): Promise<RunUsers> {
  const { identity } = parts;
  if (identity.kind !== 'own') return oneUser(identity.user);
  const { searchPath } = place;
  const claimsDirectory = await makeRoot(place.claimsDirectory, 0o700);
  const { range } = identity;
  const offset = randomInt(range.last - range.first + 1);
  return new PerRunUsers({ range, offset, claimsDirectory, searchPath, reachesShared }, dependencies);
}

/**
 * Creates the parent of the run directories. An existing directory is accepted only if the daemon owns it, because
 * another user could have created it first.
 */
async function makeRoot(directory: string, mode: number): Promise<string> {
  await mkdir(dirname(directory), { recursive: true, mode: 0o711 });
  try {
    await mkdir(directory);
  } catch (error) {
    const found = await (mode === 0o700 ? stat(directory) : lstat(directory)).catch(() => null);
    if (found === null) throw error;
    if (!found.isDirectory() || found.uid !== process.geteuid?.()) {
      const message = `${directory} is not a directory owned by this node's user: move it away, or choose another with --work-dir`;
      throw new IsolationError('WORK_DIRECTORY', message);
    }
  }
  await chmod(directory, mode);
  return realpath(directory);
}
