/** The self-tests' direct uses of resctrl. */
import { readdir } from 'node:fs/promises';
import { medianInterval } from '../../../predictor/intervals.ts';
import type { Interval } from '../../../protocols/schema/interference.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { GroupNames } from '../../llc/groups/group-names.ts';
import { type Detection, detectResctrl } from '../../llc/resctrl/detect.ts';
import { inGroup, nullIf, type ResctrlFs } from '../../llc/resctrl/port.ts';
import { formatSchemata, parseL3Masks } from '../../llc/resctrl/schemata.ts';
import { SelftestError } from './types.ts';

/** The id is fixed, so that a self-test removes the resctrl groups left by an earlier self-test that was killed. */
export const NODE_ID = 'selftest';
const MASK_WRITES = 100;

/** @throws SelftestError if a node has resctrl groups, which would distort the test and suffer from it */
export async function detectFreeResctrl(detect = detectResctrl): Promise<Detection> {
  const found = await detect();
  if (found.kind === 'usable' && new GroupNames(NODE_ID).hasSiblingNode(await readdir(found.root)))
    throw new SelftestError(`an fsched node holds partitions in ${found.root}; drain or stop it first`);
  return found;
}

/** Returns the milliseconds that one change of a mask takes. The timed group is empty, so no program loses cache. */
export function timeMaskWrites(
  fs: ResctrlFs,
  domain: number,
  clock: Pick<Clock, 'monotonicMs'>,
): Promise<Interval> {
  const group = new GroupNames(NODE_ID).of('mask-writes', 1);
  const file = inGroup(group, 'schemata');
  return fs.locked(async () => {
    await nullIf(['ENOENT'], fs.rmdir(group));
    await fs.mkdir(group);
    try {
      const caches = parseL3Masks(await fs.read(file));
      const timesMs: number[] = [];
      for (let index = 0; index < MASK_WRITES; index++) {
        const lines = caches.map(({ resource, values }) => {
          const mask = values.get(domain) ?? 0;
          // The kernel skips a write that changes nothing, so every other mask lacks its highest way.
          return { resource, values: new Map([[domain, index % 2 === 0 ? mask & (mask >>> 1) : mask]]) };
        });
        const startMs = clock.monotonicMs();
        await fs.write(file, formatSchemata(lines));
        timesMs.push(clock.monotonicMs() - startMs);
      }
      return medianInterval(timesMs);
    } finally {
      await fs.rmdir(group);
    }
  });
}
