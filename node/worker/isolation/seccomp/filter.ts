/**
 * The seccomp(2) filter for programs. It is a deny list, so that programs in any language work. System calls that are
 * newer than the list fail with ENOSYS, as on an older kernel. Pure.
 */
import { assemble, type Statement } from './bpf.ts';
import {
  type Architecture,
  CONDITIONAL_CALLS,
  FALLOCATE,
  LAST_CALL,
  OWNERSHIP_CALLS,
  REFUSED_CALLS,
} from './calls.ts';

/** Offsets in `struct seccomp_data` (linux/seccomp.h). Only the lower half of the first argument is read. */
const NUMBER = 0;
const ARCHITECTURE = 4;
const FIRST_ARGUMENT = 16;
/** The mode of fallocate(2), and both halves of its length. */
const ALLOCATION = { mode: 24, lowLength: 40, highLength: 44 };
const FALLOC_FL_PUNCH_HOLE = 2;

/** AUDIT_ARCH_* (linux/audit.h). */
const AUDIT: Readonly<Record<Architecture, number>> = { x64: 0xc000_003e, arm64: 0xc000_00b7 };

const ALLOW = 0x7fff_0000;
const KILL_PROCESS = 0x8000_0000;
const errno = (code: number): number => 0x0005_0000 | code;
const EPERM = errno(1);
const ENOSPC = errno(28);
const ENOSYS = errno(38);
const EAFNOSUPPORT = errno(97);

/** CLONE_NEWNS, NEWCGROUP, NEWUTS, NEWIPC, NEWUSER, NEWPID and NEWNET (clone(2)). */
const NAMESPACES = 0x7e02_0000;
/** For unshare(2), CLONE_NEWTIME is refused too. In clone(2), the same bit is part of the exit signal. */
const UNSHARED = NAMESPACES | 0x80;
/**
 * AF_UNIX, AF_INET, AF_INET6 and AF_NETLINK (which lists network interfaces). Network namespaces do not isolate other
 * families, notably AF_VSOCK, which reaches the host of a virtual machine.
 */
const FAMILIES = [1, 2, 10, 16];
/** PER_LINUX, and the value that queries the current personality (personality(2)). */
const PERSONALITIES = [0, 0xffff_ffff];

export interface FilterOptions {
  /** Whether calls that change a file's owner or the process's user succeed without being executed. */
  readonly ignoresOwnership?: boolean;
  /** The most that one fallocate(2) may take. Unlike writes, it can fill a disk between two polls. */
  readonly maxAllocationBytes?: number | null;
}

/** Returns the filter for a value of `process.arch`, or null if that architecture is unsupported. */
export function filterFor(architecture: string, options: FilterOptions = {}): Uint8Array | null {
  const isSupported = architecture === 'x64' || architecture === 'arm64';
  return isSupported ? assemble(filterOf(architecture, options)) : null;
}

function limitAllocation(architecture: Architecture, maxBytes: number): Statement[] {
  const high = Math.floor(maxBytes / 2 ** 32);
  return [
    when('equal', FALLOCATE[architecture], 'fallocate'),
    jump('not fallocate'),
    label('fallocate'),
    load(ALLOCATION.mode),
    when('anyBit', FALLOC_FL_PUNCH_HOLE, 'allowed'),
    load(ALLOCATION.highLength),
    when('above', high, 'too long'),
    when('equal', high, 'low length'),
    jump('allowed'),
    label('low length'),
    load(ALLOCATION.lowLength),
    when('above', maxBytes % 2 ** 32, 'too long'),
    jump('allowed'),
    label('too long'),
    decide(ENOSPC),
    label('not fallocate'),
  ];
}

function filterOf(
  architecture: Architecture,
  { ignoresOwnership = false, maxAllocationBytes = null }: FilterOptions,
): Statement[] {
  const toAll = (calls: typeof REFUSED_CALLS, label: string): Statement[] =>
    Object.values(calls)
      .flatMap((call) => call[architecture] ?? [])
      .map((number) => when('equal', number, label));
  const to = (name: keyof typeof CONDITIONAL_CALLS, label: string) =>
    when('equal', CONDITIONAL_CALLS[name][architecture], label);
  return [
    load(ARCHITECTURE),
    when('equal', AUDIT[architecture], 'ours'),
    // The call numbers of another architecture differ, so they cannot be filtered.
    decide(KILL_PROCESS),
    label('ours'),
    load(NUMBER),
    // This also catches x32 calls, whose numbers start at 2^30.
    when('above', LAST_CALL, 'missing'),
    ...toAll(REFUSED_CALLS, 'refused'),
    ...(ignoresOwnership ? toAll(OWNERSHIP_CALLS, 'ignored') : []),
    ...(maxAllocationBytes === null ? [] : limitAllocation(architecture, maxAllocationBytes)),
    // The flags of clone3 are in memory, which a filter cannot read. Libraries fall back to clone.
    to('clone3', 'missing'),
    to('clone', 'clone'),
    to('unshare', 'unshare'),
    to('socket', 'socket'),
    to('personality', 'personality'),
    jump('allowed'),
    label('clone'),
    load(FIRST_ARGUMENT),
    when('anyBit', NAMESPACES, 'refused'),
    jump('allowed'),
    label('unshare'),
    load(FIRST_ARGUMENT),
    when('anyBit', UNSHARED, 'refused'),
    jump('allowed'),
    label('socket'),
    load(FIRST_ARGUMENT),
    ...FAMILIES.map((family) => when('equal', family, 'allowed')),
    decide(EAFNOSUPPORT),
    label('personality'),
    load(FIRST_ARGUMENT),
    ...PERSONALITIES.map((personality) => when('equal', personality, 'allowed')),
    label('refused'),
    decide(EPERM),
    label('missing'),
    decide(ENOSYS),
    label('ignored'),
    decide(errno(0)),
    label('allowed'),
    decide(ALLOW),
  ];
}

const label = (name: string): Statement => ({ kind: 'label', name });
const load = (offset: number): Statement => ({ kind: 'load', offset });
const when = (kind: 'equal' | 'above' | 'anyBit', value: number, to: string): Statement => ({
  kind,
  value,
  to,
});
const jump = (to: string): Statement => ({ kind: 'goto', to });
const decide = (value: number): Statement => ({ kind: 'return', value });
