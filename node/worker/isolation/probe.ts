/** Runs test programs, to learn which isolation works on this machine. */

import { chown, mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { SandboxLacks } from '../../../protocols/schema/capacity.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { Logger } from '../../base/lib/ports.ts';
import { isFull } from '../../base/os/disk-space.ts';
import { removeTree } from '../../base/os/remove-tree.ts';
import { NARROW_RUN_UIDS } from '../../base/os/uid-range.ts';
import { resolveProgram } from '../command.ts';
import { describeStartFailure } from '../launcher/start-failure.ts';
import type { IsolationParts, Isolator } from './isolator.ts';
import { layersOf } from './layer-view.ts';
import type { Identity } from './run-user.ts';
import { type IsolationOptions, MOUNT_POINTS, type RunAccess, type UidLease } from './types.ts';
import { makeDirectory } from './work-directory.ts';

export interface ProbeContext {
  readonly place: { readonly searchPath: string };
  readonly parts: Pick<IsolationParts, 'identity'>;
  readonly dependencies: { readonly logger: Logger };
}

/** The error describes the failed start, or is null if the cause is unknown. */
type Probed = Outcome<void, string | null>;

interface TestProgram {
  readonly directory: string;
  /** A shell script, and its arguments from `$0` on. */
  readonly script: readonly [string, ...string[]];
  readonly groupFile?: string | null;
  readonly access?: RunAccess;
}

async function tryProgram(
  isolator: Isolator,
  { place: { searchPath }, parts }: ProbeContext,
  { directory, script, groupFile = null, access }: TestProgram,
): Promise<Probed> {
  const lease = probeUser(parts.identity);
  const shell = await resolveProgram('sh', searchPath, '/');
  if (!shell.ok) return fail(null);
  const program = [shell.value, '-c', ...script] as const;
  const spec = await isolator.launcherSpec(lease, [], directory, program, access);
  const tried = await isolator.launcher.probe(spec, { PATH: searchPath }, groupFile);
  return tried.ok ? tried : fail(tried.error && describeStartFailure(tried.error));
}

/** Calls `use` with a new run directory, and removes that afterwards. Throws if the disk is full. */
async function inDirectory<T>(
  isolator: Isolator,
  { parts }: ProbeContext,
  use: (directory: string) => Promise<T>,
): Promise<T> {
  const directory = join(isolator.root, '.probe');
  const owner = isolator.ownerOf(probeUser(parts.identity));
  try {
    await removeTree(directory);
    await mkdir(directory, { mode: 0o700 });
    await writeFile(join(directory, 'room'), 'room');
    if (owner !== null) await chown(directory, owner.uid, owner.gid);
    return await use(directory);
  } finally {
    await removeTree(directory);
  }
}

/**
 * Tests whether a fully isolated program can write to its directory by absolute path. On a full disk it only tests
 * that the program runs, because a failed write would say nothing about the isolation.
 */
export async function probeIsolation(
  isolator: Isolator,
  context: ProbeContext,
  groupFile: string | null = null,
): Promise<Probed> {
  try {
    return await inDirectory(isolator, context, (directory) =>
      tryProgram(isolator, context, { directory, groupFile, script: [': > "$0"', join(directory, 'file')] }),
    );
  } catch (error) {
    if (!isFull(error)) throw error;
    context.dependencies.logger.error(
      { err: error, directory: isolator.root },
      'the disk of the working directories is full: free some space there; no program can be run until then',
    );
    const access = { cwd: '/' };
    return await tryProgram(isolator, context, {
      directory: isolator.root,
      groupFile,
      access,
      script: [':'],
    });
  }
}

/** Finds what the sandbox cannot give servers and images. On a full disk, layers are assumed to work. */
export async function probeLacks(isolator: Isolator, context: ProbeContext): Promise<SandboxLacks> {
  if (!isolator.sandboxed) {
    const cause = 'the node has no sandbox';
    return { writableLayer: cause, privatePort: cause, calls: cause, opt: cause };
  }
  const owner = isolator.ownerOf(probeUser(context.parts.identity));
  const port = await tryProgram(isolator, context, {
    directory: isolator.root,
    script: [':'],
    access: { cwd: '/', network: true, privatePort: 1 },
  });
  const layer = await inDirectory(isolator, context, async (directory) => {
    const access = { layers: join(directory, 'layers'), bundles: { code: join(directory, 'code') } };
    await makeDirectory(access.bundles.code, null);
    await makeDirectory(access.layers, owner);
    for (const each of layersOf(access)) await makeDirectory(each.directory, owner);
    return tryProgram(isolator, context, { directory, access, script: [`: > ${MOUNT_POINTS.code}/file`] });
  }).catch((error: unknown) => (isFull(error) ? succeed(undefined) : Promise.reject(error)));
  const explain = ({ error }: { readonly error: string | null }, needs: string): string =>
    `a test program failed${error === null ? '' : `, because ${error}`}; ${needs}`;
  return {
    ...(!layer.ok && {
      writableLayer: explain(
        layer,
        'put --data-dir and --work-dir on ext4, XFS or Btrfs, with Linux 5.19 or newer',
      ),
    }),
    ...(!port.ok && {
      privatePort: explain(
        port,
        'the node needs Linux 5.14, CAP_SYS_PTRACE and kernel.yama.ptrace_scope below 3',
      ),
    }),
  };
}

/** Whether `probeUser` may choose this uid. The default range can still be replaced by the narrow one. */
export const mayProbeAs = (uid: number, runAs: IsolationOptions['runAs']): boolean =>
  typeof runAs === 'object' && (uid === runAs?.last || uid === NARROW_RUN_UIDS.last);

/**
 * Returns the user for test programs. For a range this is the last uid, which is the most likely to be missing in a
 * container with few ids.
 */
function probeUser(identity: Identity): UidLease {
  const release = async () => undefined;
  if (identity.kind !== 'own') return { user: identity.user, own: false, release };
  const { last } = identity.range;
  return { user: { name: String(last), uid: last, gid: last }, own: true, release };
}
