/** A real pager, whose cgroup and helpers are fakes. */
import { Pager } from '../../../../node/worker/exec/resident/pager.ts';
import { type FakeClock, settled } from '../../../support/fake-clock.ts';

export const MIB = 1024 ** 2;

export function pagerOf(clock: FakeClock, mib = 100) {
  const group = { residentBytes: mib * MIB, swappedBytes: 0, kernelBytes: MIB };
  const seen = {
    stalledMs: 0,
    isSwapOpen: false,
    isForbidden: false,
    isWaking: false,
    watches: 0,
    prefetched: [] as string[],
  };
  const requests: { lists: boolean; cancel: AbortSignal; end(list: Buffer | null): void }[] = [];
  const pager = new Pager({
    tenant: 'a',
    clock,
    onSwap: () => void seen.watches++,
    onWaking: (isWaking) => void Object.assign(seen, { isWaking }),
    memory: {
      directory: '/group',
      read: () => ({ ...group }),
      stalledMs: () => seen.stalledMs,
      openSwap: () => void Object.assign(seen, { isSwapOpen: true }),
      closeSwap: () => void Object.assign(seen, { isSwapOpen: false }),
      forbidSwap: () => void Object.assign(seen, { isForbidden: true }),
    },
    tools: {
      pageOut: (_, lists, cancel) => new Promise((end) => requests.push({ lists, cancel, end })),
      prefetch: (list) => void seen.prefetched.push(String(list)),
    },
  });
  /** Ends the latest page-out, which leaves this much in memory. */
  async function finish(leftMib = 0): Promise<void> {
    const request = requests.at(-1);
    Object.assign(group, { residentBytes: leftMib * MIB, swappedBytes: (mib - leftMib) * MIB });
    request?.end(Buffer.from(request.lists ? `list ${requests.length}` : ''));
    await settled();
  }
  function touch(usedMib: number): void {
    Object.assign(group, { residentBytes: usedMib * MIB, swappedBytes: (mib - usedMib) * MIB });
  }
  /** A wake that waits this long for its working set, and the freeze after it. */
  function use(stalledMs: number, usedMib = 10): void {
    pager.wake();
    seen.stalledMs += stalledMs;
    touch(usedMib);
    pager.rest();
  }
  return { pager, seen, requests, finish, touch, use };
}
