/** Runs random functions, runs and calls, and checks the `tasks` and `schemata` files of the emulated kernel. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import type { CallSpan, ClassRequest } from '../../../../node/llc/classes/types.ts';
import { popCount } from '../../../../node/llc/masks.ts';
import type { PartitionLease } from '../../../../node/llc/partitions/types.ts';
import { cases } from '../../../support/thorough.ts';
import { asking, groupWith, type Hosted, host, idle, maskOf, observed, SENSITIVE } from './classes-rig.ts';
import { Rig } from './partitions-rig.ts';

const step = fc.record({
  action: fc.constantFrom(
    ...([
      'join',
      'join',
      'update',
      'close',
      'begin',
      'begin',
      'end',
      'run',
      'run',
      'release',
      'round',
      'idle',
    ] as const),
  ),
  which: fc.nat(20),
  domain: fc.constantFrom(0, 0, 0, 8),
  ways: fc.integer({ min: 1, max: 8 }),
  kind: fc.constantFrom(...(['exclusive', 'best-effort', 'pool'] as const)),
});
const machine = fc.record({
  closids: fc.constantFrom(4, 16),
  minCbmBits: fc.constantFrom(1, 2),
  shareableBits: fc.constantFrom(0, 0x3),
});

interface Called {
  readonly hosted: Hosted & { readonly domain: number; need: number };
  readonly span: CallSpan;
  readonly need: number;
  fewest: number;
  wasOverlapped: boolean;
}

test('cache classes never share exclusive ways or get only reserved ways, and calls report their ways', async () => {
  const seen = new Set<string>();
  const property = fc.property(
    machine,
    fc.array(step, { minLength: 20, maxLength: 50 }),
    async (machine, steps) => {
      await using rig = new Rig({ machine });
      const functions: Called['hosted'][] = [];
      const calls: Called[] = [];
      const runs: { readonly lease: PartitionLease; readonly isExclusive: boolean }[] = [];
      const overlaps: string[] = [];
      const isOverlapped = async (group: string, domain: number): Promise<boolean> => {
        const mask = await rig.mask(group, domain);
        for (const other of ['', ...(await rig.groups())].filter((each) => each !== group)) {
          const isEmpty = other !== '' && (await rig.fs.read(`${other}/tasks`)) === '';
          if (!isEmpty && (mask & (await rig.mask(other, domain))) !== 0) return true;
        }
        return false;
      };
      const look = async (after: string): Promise<void> => {
        for (const { lease, isExclusive } of runs)
          if (isExclusive && (await isOverlapped(lease.group ?? '', lease.domain))) overlaps.push(after);
        for (const each of calls) {
          const { pid, domain } = each.hosted;
          each.fewest = Math.min(each.fewest, popCount(await maskOf(rig, pid, domain)));
          each.wasOverlapped ||= await isOverlapped(await groupWith(rig, pid), domain);
        }
      };
      const node = await rig.node('node-a', observed(rig, look));
      const end = ({ span, need, fewest, wasOverlapped }: Called): void => {
        const cache = span.end();
        seen.add(cache.class);
        assert.ok(cache.ways <= fewest, `it reports ${cache.ways} ways, and had ${fewest}`);
        assert.ok(
          cache.class !== 'guaranteed' || fewest >= need,
          `it needed ${need} ways, and had ${fewest}`,
        );
        assert.notEqual(cache.enforcement, 'unenforced');
        assert.ok(!(wasOverlapped && cache.enforcement === 'enforced'), 'an enforced call was overlapped');
      };
      for (const [index, { action, which, domain, ways, kind }] of steps.entries()) {
        const hosted = functions[which % functions.length];
        const request = (where: number): ClassRequest =>
          asking({
            domain: where,
            guarantee: kind === 'exclusive' ? { tenant: `t${which % 3}`, ways } : null,
          });
        if (action === 'join')
          functions.push({ ...(await host(rig, node, request(domain))), domain, need: ways });
        if (action === 'update' && hosted)
          await Object.assign(hosted, { need: ways }).member.update(request(hosted.domain));
        if (action === 'close' && hosted && !calls.some((each) => each.hosted === hosted)) {
          functions.splice(functions.indexOf(hosted), 1);
          rig.processes.exit(hosted.pid);
          await hosted.member.close();
        }
        if (action === 'begin' && hosted)
          calls.push({
            hosted,
            need: hosted.need,
            span: await hosted.member.beginCall(),
            fewest: 12,
            wasOverlapped: false,
          });
        if (action === 'end') calls.splice(which % calls.length, 1).forEach(end);
        if (action === 'run') {
          const yields = kind === 'best-effort' ? { wanted: ways, waiting: 0 } : undefined;
          const exclusive = kind === 'exclusive';
          const allocated = await node.acquire({
            runId: `r${index}`,
            attempt: 1,
            domain,
            ways,
            yields,
            exclusive,
            sensitive: kind !== 'pool',
            slowdowns: SENSITIVE.slowdowns,
          });
          if (allocated.ok) await node.enter(allocated.value, rig.processes.fork());
          if (allocated.ok) runs.push({ lease: allocated.value, isExclusive: exclusive });
        }
        if (action === 'release')
          for (const { lease } of runs.splice(which % runs.length, 1)) await node.release(lease);
        if (action === 'round') await node.maintain();
        if (action === 'idle') await idle(rig, node);
        // A call whose need fits does not wait for the masks that add its margin.
        await rig.fs.locked(async () => {});
        await look(action);
        assert.deepEqual(overlaps, []);
        for (const { member, pid, domain: id } of calls.map((each) => each.hosted)) {
          const mask = await maskOf(rig, pid, id);
          assert.equal(member.cache.mask, mask);
          const { masks, leases } = node.view().domains.find((each) => each.id === id) ?? assert.fail();
          const owned = leases
            .filter(({ runId }) => runs.find(({ lease }) => lease.runId === runId)?.isExclusive ?? true)
            .reduce((sum, lease) => sum + lease.ways, 0);
          const isClaimed = (await rig.groups()).some((group) => group.includes('-guaranteed-'));
          if ((mask & ~masks.reserve) === 0 && !isClaimed)
            assert.equal(owned, 10, `${member.cache.class} is in the reserve`);
        }
      }
      calls.splice(0).forEach(end);
      for (const { lease } of runs.splice(0)) await node.release(lease);
      for (const { member } of functions) await member.close();
      assert.deepEqual(
        [await rig.groups(), await rig.mask('', 0), await rig.mask('', 8)],
        [[], 0xfff, 0xfff],
      );
    },
  );
  await fc.assert(property, { seed: 33, numRuns: cases(240), endOnFailure: true });
  assert.deepEqual(seen, new Set(['shared', 'guaranteed']));
});
