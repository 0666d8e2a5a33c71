import { nullIf, type ResctrlFs } from '../../../node/llc/resctrl/port.ts';

/** Creates empty groups COS1, COS2 and so on, as `pqos` does, until only `left` CLOSIDs are free. */
export async function takeClosids(fs: ResctrlFs, left = 0): Promise<void> {
  let count = 0;
  while ((await nullIf(['ENOSPC'], fs.mkdir(`COS${count + 1}`))) !== null) count++;
  for (let freed = 0; freed < left; freed++) await fs.rmdir(`COS${count - freed}`);
}
