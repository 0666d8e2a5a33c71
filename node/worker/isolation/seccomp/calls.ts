/**
 * System call numbers, from asm/unistd_64.h (x86_64) and asm-generic/unistd.h (aarch64). The refused calls are those
 * that Docker's default profile denies to containers without capabilities (docs.docker.com/engine/security/seccomp),
 * except calls on a process's own memory policy, plus newer calls of the same kinds.
 */

export type Architecture = 'x64' | 'arm64';

/** The number of a system call on each architecture, or null if the architecture lacks the call. */
type Numbers<N = number | null> = { readonly [architecture in Architecture]: N };

const call = <N>(x64: number, arm64: N): Numbers<number | N> => ({ x64, arm64 });
const onBoth = (number: number): Numbers<number> => call(number, number);

/** The highest known number. Newer calls fail with ENOSYS, as on an older kernel. */
export const LAST_CALL = 469;

export const REFUSED_CALLS: Readonly<Record<string, Numbers>> = {
  // Mounts, and access to files that bypasses the directory tree.
  mount: call(165, 40),
  umount2: call(166, 39),
  pivot_root: call(155, 41),
  open_tree: onBoth(428),
  open_tree_attr: onBoth(467),
  move_mount: onBoth(429),
  fsopen: onBoth(430),
  fsconfig: onBoth(431),
  fsmount: onBoth(432),
  fspick: onBoth(433),
  mount_setattr: onBoth(442),
  name_to_handle_at: call(303, 264),
  open_by_handle_at: call(304, 265),
  quotactl: call(179, 60),
  quotactl_fd: onBoth(443),
  fanotify_init: call(300, 262),
  // Access to other processes.
  ptrace: call(101, 117),
  process_vm_readv: call(310, 270),
  process_vm_writev: call(311, 271),
  process_madvise: onBoth(440),
  process_mrelease: onBoth(448),
  pidfd_getfd: onBoth(438),
  kcmp: call(312, 272),
  migrate_pages: call(256, 238),
  move_pages: call(279, 239),
  setns: call(308, 268),
  // Kernel keyrings.
  add_key: call(248, 217),
  request_key: call(249, 218),
  keyctl: call(250, 219),
  // Loading kernel code, and observing the kernel.
  bpf: call(321, 280),
  perf_event_open: call(298, 241),
  init_module: call(175, 105),
  finit_module: call(313, 273),
  delete_module: call(176, 106),
  create_module: call(174, null),
  get_kernel_syms: call(177, null),
  query_module: call(178, null),
  kexec_load: call(246, 104),
  kexec_file_load: call(320, 294),
  lookup_dcookie: call(212, 18),
  syslog: call(103, 116),
  // Calls that bypass the protection of memory and I/O.
  userfaultfd: call(323, 282),
  memfd_secret: onBoth(447),
  io_uring_setup: onBoth(425),
  io_uring_enter: onBoth(426),
  io_uring_register: onBoth(427),
  modify_ldt: call(154, null),
  ioperm: call(173, null),
  iopl: call(172, null),
  lsm_set_self_attr: onBoth(460),
  // Machine-wide settings.
  reboot: call(169, 142),
  swapon: call(167, 224),
  swapoff: call(168, 225),
  acct: call(163, 89),
  clock_adjtime: call(305, 266),
  clock_settime: call(227, 112),
  settimeofday: call(164, 170),
  vhangup: call(153, 58),
  // Obsolete calls.
  nfsservctl: call(180, 42),
  _sysctl: call(156, null),
  sysfs: call(139, null),
  uselib: call(134, null),
  ustat: call(136, null),
};

/** Calls that are filtered by their arguments, or that fail with ENOSYS. */
export const CONDITIONAL_CALLS = {
  clone: call(56, 220),
  clone3: onBoth(435),
  unshare: call(272, 97),
  socket: call(41, 198),
  personality: call(135, 92),
} as const satisfies Readonly<Record<string, Numbers<number>>>;

export const FALLOCATE: Numbers<number> = call(285, 47);

/** The calls with which a container's entrypoint gives away files and drops privileges. */
export const OWNERSHIP_CALLS: Readonly<Record<string, Numbers>> = {
  chown: call(92, null),
  fchown: call(93, 55),
  lchown: call(94, null),
  fchownat: call(260, 54),
  setuid: call(105, 146),
  setgid: call(106, 144),
  setreuid: call(113, 145),
  setregid: call(114, 143),
  setgroups: call(116, 159),
  setresuid: call(117, 147),
  setresgid: call(119, 149),
  capset: call(126, 91),
};
