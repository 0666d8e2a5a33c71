/** What `/proc/cpuinfo` implies about the cache hierarchy. */

export interface CpuInfo {
  /** The CPU vendor. Empty on architectures other than x86. */
  readonly vendor: string;
  readonly family: number;
  readonly model: number;
  readonly flags: ReadonlySet<string>;
  readonly isArm: boolean;
}

export const INTEL = 'GenuineIntel';

/** Describes the first CPU. */
export function parseCpuInfo(text: string): CpuInfo {
  const field = (name: string): string =>
    new RegExp(`^${name}[ \\t]*:(.*)$`, 'm').exec(text)?.[1]?.trim() ?? '';
  return {
    vendor: field('vendor_id'),
    family: Number(field('cpu family')),
    model: Number(field('model')),
    flags: new Set(field('flags').split(/\s+/)),
    isArm: field('CPU implementer') !== '',
  };
}

/**
 * Intel's first model with a non-inclusive L3. Model numbers are those of Linux, arch/x86/include/asm/intel-family.h.
 */
export const SKYLAKE_SERVER = 85;
/** Later models with an inclusive L3: Broadwell-DE, and the client CPUs from Skylake to Rocket Lake. */
const LATER_INCLUSIVE_MODELS: ReadonlySet<number> = new Set([86, 94, 102, 125, 126, 142, 158, 165, 166, 167]);

/** Whether L3 keeps a copy of every line in L2; undefined if unknown. Sysfs does not expose this CPUID bit. */
export function hasInclusiveL3({ vendor, family, model }: CpuInfo): boolean | undefined {
  if (vendor === 'AuthenticAMD' || vendor === 'HygonGenuine') return false;
  if (vendor !== INTEL) return undefined;
  if (family !== 6) return family > 15 ? false : undefined;
  return model < SKYLAKE_SERVER || LATER_INCLUSIVE_MODELS.has(model);
}
