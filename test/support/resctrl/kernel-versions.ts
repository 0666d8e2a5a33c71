/** The kernels that the emulator imitates in tests. Each is tested against transcripts from the real one. */
import { type KernelBehaviour, LINUX_6_1 } from '../../../node/llc/emulator/machine.ts';

export type KernelVersion = '6.1' | '6.12' | '7.3';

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
