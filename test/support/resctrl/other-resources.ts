/** Resources of other kernels that the emulator lacks. */
import type { ResctrlFs } from '../../../node/llc/resctrl/port.ts';

/** None of these is a mask of the level-3 cache. Read as a mask, `100` is way 8, and `5` is ways 0 and 2. */
const LINES = 'L3_MAX:0=100\nL3_MIN:0=5\n  SMBA:0=2048\n    L2:0=ff;1=ff\nL3NEXT:0=f0f\n';

/** Adds the resources to each `schemata` and `size` file. The emulator refuses a write that names one of them. */
export function withOtherResources(fs: ResctrlFs): ResctrlFs {
  return {
    read: async (path) => (/(^|\/)(schemata|size)$/.test(path) ? LINES : '') + (await fs.read(path)),
    list: (path) => fs.list(path),
    locked: (work, refused) => fs.locked(work, refused),
    write: (path, text) => fs.write(path, text),
    mkdir: (path) => fs.mkdir(path),
    rmdir: (path) => fs.rmdir(path),
    [Symbol.asyncDispose]: async () => {},
  };
}
