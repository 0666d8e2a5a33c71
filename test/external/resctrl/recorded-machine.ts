/** Reconstructs the machine that a transcript was recorded on. */

import assert from 'node:assert/strict';
import type { EmulatedMachine } from '../../../node/llc/emulator/machine.ts';
import { KERNEL_BEHAVIOURS, type KernelVersion } from '../../support/resctrl/kernel-versions.ts';
import type { TranscriptStep } from './transcript.ts';

export function machineOf(steps: readonly TranscriptStep[]): EmulatedMachine {
  const caches = steps.filter((step) => step.kind === 'cache');
  const [first] = caches;
  const header = steps.find((step) => step.kind === 'header');
  const flags = steps.find((step) => step.kind === 'flags')?.flags ?? [];
  assert.ok(first !== undefined && header !== undefined, 'the transcript describes its machine');
  const cdp = header.options.includes('cdp');
  const info = (name: string) => {
    const path = `info/${cdp ? 'L3CODE' : 'L3'}/${name}`;
    return recorded(steps, path) ?? recorded(steps, `info/L3_MON/${name}`) ?? '';
  };
  const bandwidth = (name: string) => Number(recorded(steps, `info/MB/${name}`));
  const mba = {
    closids: bandwidth('num_closids'),
    minBandwidth: bandwidth('min_bandwidth'),
    granularity: bandwidth('bandwidth_gran'),
  };
  assert.ok(Object.hasOwn(KERNEL_BEHAVIOURS, header.kernel), `the emulator supports Linux ${header.kernel}`);
  return {
    kernel: KERNEL_BEHAVIOURS[header.kernel as KernelVersion],
    ...(info('sparse_masks') !== '' && { sparseMasks: info('sparse_masks') === '1' }),
    mba: mba.closids > 0 ? mba : null,
    vendor: header.vendor,
    domains: [...Map.groupBy(caches, (cache) => cache.id)].map(([id, members]) => ({
      id,
      cpus: members.map((cache) => cache.cpu),
    })),
    ways: first.ways,
    wayBytes: (first.sizeKib * 1024) / first.ways,
    closids: Number(info('num_closids')) * (cdp ? 2 : 1),
    rmids: Number(info('num_rmids')),
    shareableBits: Number.parseInt(info('shareable_bits'), 16),
    cdpCapable: flags.includes('cdp_l3'),
    maxThresholdOccupancy: Number(info('max_threshold_occupancy')),
  };
}

function recorded(steps: readonly TranscriptStep[], path: string): string | null {
  return (
    steps
      .find((step) => step.kind === 'content' && step.path === path && step.content !== null)
      ?.text.split('"')[1]
      ?.replace('\\n', '') ?? null
  );
}
