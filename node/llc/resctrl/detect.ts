/**
 * Detects whether cache partitions can be enforced. If not, explains the cause and the remedy. Read-only. The result
 * depends on the resctrl mount. CPU flags are used only for diagnosis, because Haswell has cache allocation without
 * the flag.
 */
import { access, constants, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { INTEL, parseCpuInfo, SKYLAKE_SERVER } from '../cpu-info.ts';
import { DEFAULT_RESCTRL_ROOT } from './real.ts';

export interface DetectOptions {
  /**
   * The expected mount point of resctrl.
   * @default /sys/fs/resctrl
   */
  readonly root?: string;
  /** Where procfs is mounted. @default /proc */
  readonly procRoot?: string;
  /** Where sysfs is mounted. @default /sys */
  readonly sysfsRoot?: string;
  /** Prefix for every mount point in procfs, for tests. @default '' */
  readonly mountPrefix?: string;
}

/** The result of detecting resctrl. `message` tells the user the situation and the remedy. */
export type Detection =
  | {
      readonly kind: 'usable';
      /** The actual mount point, which may differ from the requested one. */
      readonly root: string;
      readonly cdp: boolean;
      readonly message: string;
    }
  | {
      readonly kind: 'not-mounted';
      /** The expected mount point. */
      readonly root: string;
      readonly message: string;
    }
  | {
      readonly kind:
        | 'not-permitted'
        | 'no-free-closids'
        | 'disabled-at-boot'
        | 'no-l3-allocation'
        | 'kernel-lacks-resctrl'
        | 'cpu-lacks-cat';
      readonly message: string;
    };

interface Cpu {
  readonly flags: ReadonlySet<string>;
  readonly model: 'skylake-x' | 'haswell-x' | 'arm' | 'other';
}

interface Mount {
  readonly point: string;
  readonly options: readonly string[];
}

export async function detectResctrl(options: DetectOptions = {}): Promise<Detection> {
  const procRoot = options.procRoot ?? '/proc';
  const wanted = options.root ?? DEFAULT_RESCTRL_ROOT;
  const prefix = options.mountPrefix ?? '';
  const read = (name: string) => readFile(join(procRoot, name), 'utf8').catch(() => '');
  const [mounts, filesystems, cpuinfo, cmdline] = await Promise.all(
    ['mounts', 'filesystems', 'cpuinfo', 'cmdline'].map(read),
  );
  const cpu = parseCpu(cpuinfo ?? '');
  const parameters = parseBootParameters(cmdline ?? '');
  const found = parseMounts(mounts ?? '');
  const mount = found.find(({ point }) => point === wanted) ?? found[0];
  if (mount !== undefined) return checkMount(mount, prefix, cpu, parameters);
  const known = /^(?:nodev)?\s+resctrl$/m.test(filesystems ?? '');
  if (cpu.model === 'arm') return checkMpam(wanted, known, options.sysfsRoot ?? '/sys');
  return checkUnmounted(wanted, known, cpu, parameters);
}

/**
 * Diagnoses Arm's cache partitioning (MPAM), which has no flag in cpuinfo. The kernel registers resctrl only after it
 * has found usable MPAM controls.
 */
async function checkMpam(root: string, known: boolean, sysfsRoot: string): Promise<Detection> {
  if (known) return notMounted(root);
  const tables = await readdir(join(sysfsRoot, 'firmware/acpi/tables')).catch((): string[] => []);
  if (!tables.includes('MPAM')) {
    const message =
      'this Arm machine has no cache allocation: its firmware or hypervisor provides no MPAM table';
    return { kind: 'cpu-lacks-cat', message };
  }
  const message =
    'the firmware describes Arm MPAM, but the kernel provides no resctrl (/proc/filesystems does not list it):' +
    ' use a kernel with CONFIG_ARM64_MPAM and CONFIG_RESCTRL_FS, booted without arm64.nompam';
  return { kind: 'kernel-lacks-resctrl', message };
}

function notMounted(root: string): Detection {
  const message = `resctrl is not mounted: as root, run "mount -t resctrl resctrl ${root}"`;
  return { kind: 'not-mounted', root, message };
}

async function checkMount(
  { point, options }: Mount,
  prefix: string,
  cpu: Cpu,
  parameters: ReadonlySet<string>,
): Promise<Detection> {
  const root = join(prefix, point);
  const resources = await readdir(join(root, 'info')).catch((): string[] => []);
  const cdp = resources.includes('L3DATA') && resources.includes('L3CODE');
  if (!cdp && !resources.includes('L3')) {
    if (cpu.flags.has('cat_l3') && isOffAtBoot(cpu, parameters)) return disabledAtBoot(cpu);
    const message =
      `resctrl is mounted on ${point}, but this CPU, or the hypervisor, does not support allocating level-3 cache:` +
      ' cache is accounted for, not enforced';
    return { kind: 'no-l3-allocation', message };
  }
  const writable = await access(join(root, 'schemata'), constants.W_OK).then(
    () => !options.includes('ro'),
    () => false,
  );
  if (!writable) {
    const message =
      `resctrl is mounted on ${point}, but this user can't change it:` +
      ' run fsched as root, or remount it writable';
    return { kind: 'not-permitted', message };
  }
  const text = await readFile(join(root, `info/${cdp ? 'L3DATA' : 'L3'}/num_closids`), 'utf8').catch(
    () => '',
  );
  if (Number(text) < 2) {
    const mode = cdp ? ': mount it without cdp, which halves the CLOSIDs' : '';
    const message = `resctrl on ${point} has no CLOSID other than the root group's${mode}`;
    return { kind: 'no-free-closids', message };
  }
  const message = `resctrl on ${point} allocates level-3 cache${cdp ? ' (CDP)' : ''}`;
  return { kind: 'usable', root, cdp, message };
}

function checkUnmounted(root: string, known: boolean, cpu: Cpu, parameters: ReadonlySet<string>): Detection {
  const allocates = cpu.flags.has('cat_l3') || cpu.model === 'haswell-x';
  if (!allocates) {
    const virtual = cpu.flags.has('hypervisor')
      ? ', or the hypervisor that this machine runs on hides it'
      : '';
    const message = `this CPU has no cache allocation (no flag cat_l3 in /proc/cpuinfo)${virtual}`;
    return { kind: 'cpu-lacks-cat', message };
  }
  if (isOffAtBoot(cpu, parameters)) return disabledAtBoot(cpu);
  if (known) return notMounted(root);
  const message =
    'this CPU can allocate cache, but its kernel has no resctrl (/proc/filesystems does not list it):' +
    ' use a kernel built with CONFIG_X86_CPU_RESCTRL';
  return { kind: 'kernel-lacks-resctrl', message };
}

/** The kernel disables L3 CAT with `rdt=!l3cat`, and by default on model 85 because of its errata. */
function isOffAtBoot(cpu: Cpu, parameters: ReadonlySet<string>): boolean {
  return parameters.has('!l3cat') || (cpu.model === 'skylake-x' && !parameters.has('l3cat'));
}

function disabledAtBoot(cpu: Cpu): Detection {
  const why =
    cpu.model === 'skylake-x'
      ? 'the kernel leaves it off on Skylake-X and related CPUs'
      : 'a boot option disables it';
  const message =
    `this CPU can allocate cache, but ${why}: boot with rdt=l3cat,` +
    ` then run "mount -t resctrl resctrl ${DEFAULT_RESCTRL_ROOT}"`;
  return { kind: 'disabled-at-boot', message };
}

/**
 * Flags match as whole words, so `rdtscp` is not `rdt`. Models are from Linux, arch/x86/include/asm/intel-family.h.
 */
function parseCpu(cpuinfo: string): Cpu {
  const { vendor, family, model, flags, isArm } = parseCpuInfo(cpuinfo);
  if (isArm) return { flags, model: 'arm' };
  const names: Record<number, Cpu['model']> = { [SKYLAKE_SERVER]: 'skylake-x', 63: 'haswell-x' };
  return { flags, model: vendor === INTEL && family === 6 ? (names[model] ?? 'other') : 'other' };
}

/** The values of all `rdt=` options on the kernel command line. */
function parseBootParameters(cmdline: string): ReadonlySet<string> {
  const words = cmdline.split(/\s+/).filter((word) => word.startsWith('rdt='));
  return new Set(words.flatMap((word) => word.slice('rdt='.length).split(',')));
}

/** Lines of `/proc/mounts`: source, mount point with octal escapes, type, options. */
function parseMounts(text: string): Mount[] {
  return text.split('\n').flatMap((line) => {
    const [, point, type, options] = line.split(' ');
    if (type !== 'resctrl' || point === undefined) return [];
    const plain = point.replace(/\\(\d{3})/g, (_, octal: string) =>
      String.fromCharCode(Number.parseInt(octal, 8)),
    );
    return [{ point: plain, options: (options ?? '').split(',') }];
  });
}
