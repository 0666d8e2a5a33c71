/** Checks whether this machine can run a node with the given configuration. It makes no lasting changes. */

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { hasNativeLibrary } from '../../../predictor/model/tensor-backend.ts';
import { whyNoOnePass } from '../../../predictor/onepass/tool.ts';
import type { Outcome } from '../../../protocols/schema/outcome.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { shellLine } from '../../base/lib/shell-quote.ts';
import { defaultsOf, RuntimeFinder } from '../../code/runtimes/installed.ts';
import { libraryCommand } from '../../code/runtimes/python/standard-library.ts';
import type { Installation } from '../../code/runtimes/types.ts';
import { describeCrowding, describeUnusedWays } from '../../llc/partitions/leftovers.ts';
import { detectResctrl } from '../../llc/resctrl/detect.ts';
import { RealResctrl } from '../../llc/resctrl/real.ts';
import { resolveProgram } from '../../worker/command.ts';
import type { LauncherClient } from '../../worker/launcher/launcher-client.ts';
import { openLauncher } from '../../worker/launcher/open-launcher.ts';
import { findValgrind } from '../../worker/profilers/valgrind.ts';
import { canMeasure } from '../../worker/quota/disk-usage.ts';
import type { NodeConfig } from '../config/config.ts';
import { checkBlobStore } from './check-blob-store.ts';
import { checkHardening, checkTenants } from './check-hardening.ts';
import { checkIsolation, SILENT } from './check-isolation.ts';
import { checkLimits } from './check-limits.ts';
import { checkMembers, inspectOwnNode } from './check-members.ts';
import { checkObservation } from './check-observation.ts';
import {
  checkDataDirectory,
  checkDiskSpace,
  checkExecutable,
  checkLatency,
  checkPorts,
  checkReach,
} from './check-place.ts';
import { checkLeftovers } from './cleanup.ts';
import { type Finding, finding } from './finding.ts';

const OLDEST_NODE = 26;

/**
 * Runs all checks and returns their findings.
 * @param open opens the launcher. By default it is opened as a node would, but in a temporary folder.
 */
export async function examine(
  config: NodeConfig,
  searchPath: string,
  clock: Clock,
  open: typeof openLauncher = openLauncher,
): Promise<readonly Finding[]> {
  const folder = await mkdtemp(join(tmpdir(), 'fsched-doctor-'));
  const opened = await open({ folder }, SILENT);
  const launcher = opened.ok ? opened.value : null;
  try {
    const findings = await examineWith(config, searchPath, clock, launcher);
    // Check the launcher last, so that the finding reflects the launcher's attempt to create a sandbox.
    return [checkLauncher(opened), ...findings];
  } finally {
    await launcher?.[Symbol.asyncDispose]();
    await rm(folder, { recursive: true, force: true });
  }
}

function checkLauncher(opened: Outcome<LauncherClient, string>): Finding {
  if (!opened.ok) return finding('launcher', 'failed', opened.error);
  const { path, slowness } = opened.value;
  return finding('launcher', 'ok', slowness === null ? path : `${path}; ${slowness}`);
}

async function examineWith(
  config: NodeConfig,
  searchPath: string,
  clock: Clock,
  launcher: LauncherClient | null,
): Promise<readonly Finding[]> {
  const own = await inspectOwnNode(config, clock);
  const found = await Promise.all([
    checkNode(),
    checkInterpreters(searchPath),
    checkFlock(searchPath),
    checkLimits(config, own?.view.limits),
    launcher === null ? [] : checkIsolation(config, searchPath, clock, launcher),
    checkValgrind(searchPath),
    checkTraining(),
    checkResctrl(config),
    checkObservation(config),
    checkLeftovers(config, searchPath, clock),
    checkDataDirectory(config),
    checkDiskSpace(config),
    checkLatency(config),
    checkExecutable(config),
    checkBlobStore(config, clock),
    checkFind(),
    checkPorts(config),
    checkReach(config),
    checkMembers(config, own, clock),
    checkHardening(config, clock),
    checkTenants(own?.view.unconfinedTenants),
  ]);
  return found.flat();
}

function checkNode(): Finding {
  const version = process.versions.node;
  return Number(version.split('.')[0]) >= OLDEST_NODE
    ? finding('node', 'ok', version)
    : finding('node', 'failed', `${version} is too old: install Node ${OLDEST_NODE} or newer`);
}

async function checkInterpreters(searchPath: string): Promise<readonly Finding[]> {
  const found = await new RuntimeFinder({ searchPath, environment: process.env }).scan();
  const { python } = defaultsOf(found);
  const versions = found.map(({ runtime, version }) => `${runtime} ${version}`);
  return [
    python === undefined
      ? finding('python', 'missing', 'Python handlers cannot run on this node: install a current python3')
      : finding('python', 'ok', `${python.executable} (${python.platform})`),
    finding('runtimes', 'ok', versions.join(', ')),
    ...checkBytecode(found),
  ];
}

export function checkBytecode(found: readonly Installation[]): Finding[] {
  const commands = found.flatMap(({ executable, uncompiledLibrary: library }) =>
    library === undefined ? [] : shellLine(libraryCommand(executable, library)),
  );
  if (commands.length === 0) return [];
  const problem = "Python's standard library is not compiled, which slows down every start";
  return [finding('bytecode', 'missing', `${problem}: as its owner, run ${commands.join('; ')}`)];
}

async function checkFlock(searchPath: string): Promise<Finding> {
  const flock = await resolveProgram('flock', searchPath, '/');
  if (flock.ok) return finding('flock', 'ok', flock.value);
  return finding(
    'flock',
    'missing',
    'resctrl changes are not locked against other programs: install util-linux',
  );
}

async function checkFind(): Promise<Finding> {
  if (await canMeasure()) return finding('find', 'ok', 'measures the disk usage of runs');
  return finding('find', 'missing', 'the disk usage of runs is not limited: install findutils');
}

async function checkValgrind(searchPath: string): Promise<Finding> {
  const valgrind = await findValgrind(searchPath);
  const obstacle = valgrind === null ? 'install valgrind' : await whyNoOnePass(valgrind);
  if (obstacle === null) return finding('valgrind', 'ok', `${valgrind}`);
  return finding(
    'valgrind',
    'missing',
    `without cache partitions, benchmarks cannot measure cache needs: ${obstacle}`,
  );
}

function checkTraining(): Finding {
  if (hasNativeLibrary()) return finding('tfjs-node', 'ok', 'model training can use native code');
  return finding('tfjs-node', 'ok', 'not installed; model training uses WebAssembly, which is about as fast');
}

async function checkResctrl({ llc }: NodeConfig): Promise<Finding> {
  const found = await detectResctrl();
  const { message } = found;
  if (found.kind === 'usable') {
    await using fs = new RealResctrl({ root: found.root });
    const flaw = (await describeCrowding(fs)) ?? (await describeUnusedWays(fs, found.root));
    return flaw === null
      ? finding('resctrl', 'ok', message)
      : finding('resctrl', 'missing', `${message}, but ${flaw}`);
  }
  return finding('resctrl', llc === 'resctrl' ? 'failed' : 'missing', message);
}
