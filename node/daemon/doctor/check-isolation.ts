/** Checks how runs would be isolated on this machine: their user and their sandbox. */
import { accessSync, constants } from 'node:fs';
import { chmod, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { SandboxLacks } from '../../../protocols/schema/capacity.ts';
import { TRUSTED_ONLY } from '../../../protocols/schema/trust.ts';
import { orNull, succeeds } from '../../base/lib/or-null.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import { formatUidRange } from '../../base/os/uid-range.ts';
import { openMachine, tryTable } from '../../worker/firewall/requirements.ts';
import { openIsolation, UNFILTERED } from '../../worker/isolation/open-isolation.ts';
import { chooseRunAs, resolveIdentity, warningOf } from '../../worker/isolation/run-user.ts';
import { IsolationError, type IsolationOptions, UNLIMITED } from '../../worker/isolation/types.ts';
import type { LauncherClient } from '../../worker/launcher/launcher-client.ts';
import type { NodeConfig } from '../config/config.ts';
import { type Finding, finding } from './finding.ts';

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
  launcher: LauncherClient,
): Promise<Finding[]> {
  const runAs = chooseRunAs(config);
  // If the --run-as user does not exist, test the sandbox as the current user, so that the sandbox check does not fail
  // for that reason.
  const exists = await succeeds(resolveIdentity(runAs));
  const [sandbox, ...features] = await checkSandbox(config, exists ? runAs : null, searchPath, {
    clock,
    launcher,
  });
  return [await checkUser(runAs, config.sandbox !== 'off' && sandbox.state === 'ok'), sandbox, ...features];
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

const lacksAll = (cause: string): SandboxLacks => ({
  writableLayer: cause,
  privatePort: cause,
  networkRules: cause,
});

const describeLacks = ({ writableLayer, privatePort, networkRules }: SandboxLacks): Finding[] => [
  writableLayer === undefined
    ? finding('layers', 'ok', 'servers and images get a writable layer, and volumes work')
    : finding(
        'layers',
        'missing',
        `volumes do not work, and the files of servers and images are read-only: ${writableLayer}`,
      ),
  privatePort === undefined
    ? finding('ports', 'ok', 'the ports of servers with network access are private')
    : finding('ports', 'missing', `other programs can reach servers with network access: ${privatePort}`),
  networkRules === undefined
    ? finding('network rules', 'ok', "nftables enforces the tenants' network rules")
    : finding(
        'network rules',
        'missing',
        `tenants with network rules get no network access here: ${networkRules}`,
      ),
];

/** Layers depend on the file system, so the test uses that of the data directory if it can. */
const scratchParentOf = ({ dataDir }: NodeConfig): string =>
  orNull(() => accessSync(dataDir, constants.W_OK)) === null ? tmpdir() : dataDir;

async function checkSandbox(
  config: NodeConfig,
  runAs: IsolationOptions['runAs'],
  searchPath: string,
  own: { readonly clock: Clock; readonly launcher: LauncherClient },
): Promise<[sandbox: Finding, ...features: Finding[]]> {
  const scratch = await mkdtemp(join(scratchParentOf(config), 'fsched-doctor-'));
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
    const { seccomp } = isolator.describe(null);
    await isolator[Symbol.asyncDispose]();
    const machine = await openMachine(isolator, searchPath, own.clock);
    const networkRules = machine.ok ? await tryTable(machine.value) : machine.error;
    const lacks = { ...isolator.lacks, ...(networkRules !== null && { networkRules }) };
    const found = seccomp
      ? finding('sandbox', 'ok', 'provided by the launcher')
      : finding('sandbox', 'missing', UNFILTERED);
    return [found, ...describeLacks(config.sandbox === 'off' ? lacksAll('--sandbox is off') : lacks)];
  } catch (error) {
    if (!(error instanceof IsolationError)) throw error;
    const why = typeof error.cause === 'string' ? error.cause : error.message;
    const state = config.sandbox === 'on' ? 'failed' : 'missing';
    const reach =
      config.sandbox === 'off'
        ? "with --sandbox off, any tenant's code can access this machine's files and network"
        : TRUSTED_ONLY;
    return [
      finding('sandbox', state, `programs run without a sandbox: ${why} (${reach})`),
      ...describeLacks(lacksAll('there is no sandbox')),
    ];
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}
