/** Differences between the emulated kernel versions. Each version is tested against transcripts from that kernel. */

export type KernelVersion = '6.1' | '6.12' | '7.3';

interface KernelBehaviour {
  /** Whether `info/L3/sparse_masks` exists. */
  readonly reportsSparseMasks: boolean;
  /** Whether a write to `tasks` accepts a comma-separated list of ids, which may be empty. */
  readonly acceptsTaskLists: boolean;
  readonly renamesMonitors: boolean;
  /** Whether values in `schemata` are padded to equal width. */
  readonly padsValues: boolean;
  /** Whether a new group's mask is contiguous even if sparse masks are allowed. */
  readonly cutsNewMasks: boolean;
  /** Whether every group operation first clears `last_cmd_status`, and that file reports a missing newline. */
  readonly clearsStatus: boolean;
  readonly takesRmidFirst: boolean;
  /** Whether `info/L3_MON/mbm_assign_mode` exists. */
  readonly assignsCounters: boolean;
  /** The errno of mkdir(2) in `info`. */
  readonly mkdirInInfo: 'EPERM' | 'ENODEV';
}

const LINUX_6_1: KernelBehaviour = {
  reportsSparseMasks: false,
  acceptsTaskLists: false,
  renamesMonitors: false,
  padsValues: true,
  cutsNewMasks: true,
  clearsStatus: false,
  takesRmidFirst: true,
  assignsCounters: false,
  mkdirInInfo: 'EPERM',
};

const LINUX_6_12: KernelBehaviour = {
  ...LINUX_6_1,
  reportsSparseMasks: true,
  acceptsTaskLists: true,
  renamesMonitors: true,
  takesRmidFirst: false,
};

export const KERNEL_BEHAVIOURS: Readonly<Record<KernelVersion, KernelBehaviour>> = {
  '6.1': LINUX_6_1,
  '6.12': LINUX_6_12,
  '7.3': {
    ...LINUX_6_12,
    padsValues: false,
    cutsNewMasks: false,
    clearsStatus: true,
    assignsCounters: true,
    mkdirInInfo: 'ENODEV',
  },
};
