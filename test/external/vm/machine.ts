/** Runs the image in QEMU: in software emulation, without a network device, and discarding all changes to the disk. */
import { execFileSync, spawnSync } from 'node:child_process';
import { join } from 'node:path';

const QEMU = 'qemu-system-x86_64';
const TIMEOUT_MS = 90 * 60_000;
const KERNEL_OPTIONS =
  'root=/dev/vda rw console=ttyS0 quiet systemd.journald.forward_to_console=1 panic=-1 mitigations=off nosmt systemd.unit=vm-test.service';

export function requireQemu(): void {
  if (process.arch !== 'x64' || spawnSync(QEMU, ['--version']).status !== 0)
    throw new Error(
      'test:vm needs an x86-64 host and the packages qemu-system-x86, debootstrap, e2fsprogs and gcc, and micromamba',
    );
}

export interface Machine {
  readonly memoryMib: number;
  /** As QEMU's `-smp`. */
  readonly cpus: string;
  /** The test files that it runs. */
  readonly files: string;
}

/**
 * Each socket is an LLC domain. With two cores, a CPU limit of 1 differs from the domain's affinity. Only test_smt.py
 * brings the second threads online.
 */
export const USUAL: Machine = { memoryMib: 3072, cpus: '8,sockets=2,cores=2,threads=2', files: 'test_*.py' };
/** Filling several times the usual memory would take an hour in emulation. */
export const SMALL: Machine = { memoryMib: 960, cpus: '2', files: 'small_*.py' };

/**
 * Boots the guest, which mounts `share`, executes its `run.sh` and powers off. Returns an error if QEMU failed or
 * timed out.
 */
export function runMachine(image: string, share: string, machine: Omit<Machine, 'files'>): Error | undefined {
  const shim = join(share, 'rdt-shim.so');
  execFileSync('cc', ['-shared', '-fPIC', '-O2', '-o', shim, join(import.meta.dirname, 'rdt-shim.c')]);
  const { error, status } = spawnSync(
    QEMU,
    [
      // The shim adds CPUID leaves up to 16 to an Intel CPU. KVM would bypass it.
      ...['-accel', 'tcg', '-cpu', 'Nehalem,level=16', '-m', String(machine.memoryMib), '-smp', machine.cpus],
      ...['-nodefaults', '-nic', 'none', '-display', 'none', '-no-reboot'],
      ...['-kernel', join(image, 'vmlinuz'), '-initrd', join(image, 'initrd.img'), '-append', KERNEL_OPTIONS],
      ...['-drive', `file=${join(image, 'disk.img')},format=raw,if=virtio,snapshot=on`],
      ...['-virtfs', `local,path=${share},mount_tag=share,security_model=none`],
      ...['-serial', `file:${join(share, 'console.log')}`, '-serial', 'stdio'],
    ],
    {
      env: { ...process.env, LD_PRELOAD: shim },
      stdio: ['ignore', 'inherit', 'inherit'],
      timeout: TIMEOUT_MS,
    },
  );
  return error ?? (status === 0 ? undefined : new Error(`${QEMU} exited with status ${status}`));
}
