/** Checks how runs would be isolated on this machine: their user and their sandbox. */
import { chmod, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { NodeConfig } from '../config/config.ts';
import type { LauncherClient } from '../launcher/launcher-client.ts';
import type { Clock, Logger } from '../lib/ports.ts';
import { resolveProgram } from '../worker/command.ts';
import { openIsolation, UNFILTERED } from '../worker/isolation/open-isolation.ts';
import { chooseRunAs, resolveIdentity, warningOf } from '../worker/isolation/run-user.ts';
import { IsolationError, type IsolationOptions, UNLIMITED } from '../worker/isolation/types.ts';
import { formatUidRange } from '../worker/isolation/uid-range.ts';
import { explainUserNamespaces } from '../worker/isolation/user-namespaces.ts';
import { type Finding, finding, succeeds } from './finding.ts';

/** A logger that discards everything, because the doctor reports problems as findings. */
export const SILENT: Logger = {
  error: () => undefined,
  warn: () => undefined,
  info: () => undefined,
  debug: () => undefined,
  child: () => SILENT,
};

/** Attempts the same setup as a node, in a temporary directory. */
export async function checkIsolation(
  config: NodeConfig,
  searchPath: string,
  clock: Clock,
  native: LauncherClient | null,
): Promise<Finding[]> {
  const runAs = chooseRunAs(config);
  // If the --run-as user does not exist, test the sandbox as the current user, so that the sandbox check does not fail
  // for that reason.
  const exists = await succeeds(resolveIdentity(runAs));
  const sandbox = await checkSandbox(config, exists ? runAs : null, searchPath, { clock, native });
  return [await checkUser(runAs, config.sandbox !== 'off' && sandbox.state === 'ok'), sandbox];
}

async function checkUser(runAs: IsolationOptions['runAs'], sandboxed: boolean): Promise<Finding> {
  try {
    const identity = await resolveIdentity(runAs);
    if (identity.kind === 'own') {
      return finding('user', 'ok', `each run has its own user, from ${formatUidRange(identity.range)}`);
    }
    const { user } = identity;
    const shared = warningOf(identity, sandboxed);
    return shared === null
      ? finding('user', 'ok', `programs run as ${user.name}`)
      : finding('user', 'missing', shared);
  } catch (error) {
    if (!(error instanceof IsolationError)) throw error;
    return finding('user', 'failed', error.message);
  }
}

async function checkSandbox(
  config: NodeConfig,
  runAs: IsolationOptions['runAs'],
  searchPath: string,
  own: { readonly clock: Clock; readonly native: LauncherClient | null },
): Promise<Finding> {
  const found = await resolveProgram('bwrap', searchPath, '/');
  const scratch = await mkdtemp(join(tmpdir(), 'fsched-doctor-'));
  try {
    await chmod(scratch, 0o711);
    const isolator = await openIsolation(
      { runAs, sandbox: 'on', sandboxNetwork: config.sandboxNetwork, limits: UNLIMITED },
      {
        searchPath,
        directory: join(scratch, 'work'),
        openDirectory: join(scratch, 'open'),
        hidden: [config.dataDir],
        tag: 'doctor',
        claimsDirectory: join(scratch, 'run-uids'),
      },
      { ...own, logger: SILENT },
    );
    const { seccomp, sandbox } = isolator.describe(null);
    await isolator[Symbol.asyncDispose]();
    return seccomp
      ? finding(
          'sandbox',
          'ok',
          sandbox === 'launcher' || !found.ok ? 'provided by the launcher' : found.value,
        )
      : finding('sandbox', 'missing', UNFILTERED);
  } catch (error) {
    if (!(error instanceof IsolationError)) throw error;
    const refused = typeof error.cause === 'string' ? `${error.cause}: ` : '';
    const allow =
      explainUserNamespaces(own.native?.path ?? null) ??
      'enable user namespaces, or in a container grant SYS_ADMIN and NET_ADMIN';
    const why = found.ok || refused !== '' ? `${refused}${allow}` : 'install bubblewrap';
    const state = config.sandbox === 'on' ? 'failed' : 'missing';
    const reach = "they can access this machine's files and network with their user's permissions";
    return finding('sandbox', state, `programs run without a sandbox: ${why} (${reach})`);
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}
