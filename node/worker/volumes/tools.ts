/**
 * Copies, packs and unpacks volumes with cp, rsync and GNU tar. Their input is untrusted, so they run as a tenant's programs
 * do: in the sandbox, within its CPU share, and with access only to /from and /to.
 */
import { DEFAULT_SCALING } from '../../../protocols/schema/function.ts';
import type { Volume } from '../../../protocols/schema/volume.ts';
import type { Random } from '../../base/lib/ports.ts';
import type { Topology } from '../../llc/types.ts';
import type { Executor } from '../process/executor.ts';

export const ARCHIVE = 'archive';
const MAX_MESSAGE_BYTES = 600;
const XATTRS = "--xattrs --xattrs-include='user.*'";

/** rsync trusts sizes and times, which writes to mapped pages leave alone. So files changed since $1 are removed first. */
const MIRROR = `command -v rsync >/dev/null || { echo the node lacks rsync: install it >&2; exit 1; }
forget() { [ -z "$1" ] || { (cd /from && find . -type f -newerct "@$1" -print0) >/tmp/changed; found=$?
  (cd /to && xargs -0r rm -rf </tmp/changed) && [ $found = 0 ]; }; }
mirror() { rsync -rlptHX --specials --sparse --delete --modify-window=-1 --filter='-x! user.*' /from/ /to; }`;

const SCRIPTS = {
  // Files vanish during this pass, and the next one repairs whatever it misses. A page that has been written back
  // stamps its file again at the next write.
  mirrorRunning: `${MIRROR}\nsync -f /from || exit; forget "$1"; mirror; exit 0`,
  mirrorFrozen: `${MIRROR}\nforget "$1" && mirror`,
  copy: 'cp -a /from/. /to && sync -f /to',
  seed: 'cp -Rf /from/. /to && chmod -R u+w /to && sync -f /to',
  pack: `tar --create ${XATTRS} --format=posix --pax-option=delete=atime,delete=ctime --sparse --owner=0 --group=0 --file /to/${ARCHIVE} -C /from .`,
  // tar accepts an archive that was cut off between two members, so its end marker is checked too.
  unpack: `umask 0 && cd /from && tar --extract ${XATTRS} --ignore-zeros --no-same-owner --no-same-permissions --file ${ARCHIVE} -C /to || exit
tar --list --block-number --file ${ARCHIVE} | tail -n 1 | grep -q 'Block of NULs' || { echo it is truncated >&2; exit 1; }
chmod u+rwx /to && sync -f /to`,
};

/** An archive has up to 2 KiB of headers for each file. */
export const maxArchiveBytes = ({ sizeBytes }: Pick<Volume, 'sizeBytes'>): number =>
  Math.ceil(1.5 * sizeBytes);

export interface ToolDependencies {
  readonly executor: Pick<Executor, 'allocateUser' | 'launch'> & { readonly runsImages: boolean };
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

/** @throws with the tool's own message */
export type RunTool = (tool: keyof typeof SCRIPTS, order: ToolOrder) => Promise<void>;

export const sandboxedTools =
  ({ executor, topology, weightsOf, random }: ToolDependencies): RunTool =>
  async (tool, { volume, from, to, kill, argument = '', isBackground = false }) => {
    if (!executor.runsImages)
      throw new Error('the node lacks the sandbox of the native launcher; run "fsched doctor" on it');
    const runId = random.id();
    const { id: domain = 0, cpus = [] } = topology.domains[0] ?? {};
    const user = await executor.allocateUser(runId, 1);
    if (!user.ok) throw new Error(user.error);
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
        outputLimitBytes: MAX_MESSAGE_BYTES,
        access: { volumes, fileBytes: maxArchiveBytes(volume) },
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
    const output = Buffer.from(end?.stderr.bytes ?? [])
      .toString()
      .trim();
    throw new Error(end?.overDisk ?? (output.replaceAll('\n', '; ') || 'it was stopped'));
  };
