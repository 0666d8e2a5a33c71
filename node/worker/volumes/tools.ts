/**
 * Runs the tools that copy, pack and unpack volumes. Their input is untrusted, so they run as a tenant's programs do:
 * in the sandbox, within its CPU share, and with access only to /from and /to. There they ignore the modes of files.
 */
import { DEFAULT_SCALING } from '../../../protocols/schema/function.ts';
import type { Volume } from '../../../protocols/schema/volume.ts';
import type { Random } from '../../base/lib/ports.ts';
import type { Topology } from '../../llc/types.ts';
import type { Executor } from '../process/executor.ts';
import { causeIn, MAX_OUTPUT_BYTES } from './tool-errors.ts';
import { SCRIPTS } from './tool-scripts.ts';

/** An archive has up to 2 KiB of headers for each file. */
export const maxArchiveBytes = ({ sizeBytes }: Pick<Volume, 'sizeBytes'>): number =>
  Math.ceil(1.5 * sizeBytes);

export interface ToolDependencies {
  readonly executor: Pick<Executor, 'allocateUser' | 'launch'> & { readonly sandboxed: boolean };
  readonly topology: Pick<Topology, 'domains'>;
  readonly weightsOf: (tenant: string) => readonly number[];
  readonly random: Random;
}

export interface ToolOrder {
  readonly volume: Volume;
  readonly from: string;
  readonly to: string;
  readonly kill: AbortSignal;
  readonly argument?: string;
  /** Whether it gets only the CPU time that other work leaves. */
  readonly isBackground?: boolean;
}

/** @throws with the tool's own message, shortened */
export type RunTool = (tool: keyof typeof SCRIPTS, order: ToolOrder) => Promise<void>;

export const sandboxedTools =
  ({ executor, topology, weightsOf, random }: ToolDependencies): RunTool =>
  async (tool, { volume, from, to, kill, argument = '', isBackground = false }) => {
    if (!executor.sandboxed) throw new Error('the node has no sandbox; run "fsched doctor" on it');
    const runId = random.id();
    const { id: domain = 0, cpus = [] } = topology.domains[0] ?? {};
    const user = await executor.allocateUser(runId, 1);
    if (!user.ok) throw new Error(user.error.message);
    const tenant = { name: volume.tenant, weights: weightsOf(volume.tenant) };
    const argv = ['/bin/sh', '-c', `export LANG=C.UTF-8; ${SCRIPTS[tool]}`, 'sh', argument];
    const volumes = [
      { source: from, target: '/from', isReadOnly: true },
      { source: to, target: '/to', isReadOnly: false },
    ];
    const launched = await executor.launch(
      {
        taskId: volume.id,
        domain,
        cpus,
        name: runId,
        attempt: 1,
        user: user.value,
        filePath: null,
        outputLimitBytes: MAX_OUTPUT_BYTES,
        access: {
          volumes,
          fileBytes: maxArchiveBytes(volume),
          allowsSparseFiles: tool !== 'pack',
          ignoresOwnModes: true,
        },
        process: {
          fileName: tool,
          sha256: '',
          command: tool,
          secrets: [],
          inputs: [],
          outputs: [],
          concurrency: 1,
          network: false,
        },
        policy: {
          tenant,
          timeLimitMs: 0,
          ways: 1,
          sensitive: false,
          scaling: DEFAULT_SCALING,
          ...(isBackground && { lowPriority: true }),
        },
        job: { kind: 'command', argv, runId, attempt: 1, term: 0, inputSize: 0, parameters: null },
      },
      kill,
    );
    const end = launched.ok ? await launched.value.ended : null;
    await user.value.release(end?.isGone);
    if (!launched.ok) throw new Error(launched.error.message);
    if (end?.exitStatus === 0) return;
    const output = Buffer.from(end?.stderr.bytes ?? []).toString();
    throw new Error(end?.overDisk ?? (causeIn(output) || 'it was stopped'));
  };
