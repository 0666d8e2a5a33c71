/**
 * Plays commands against a partition manager on the emulator. Below each command, indented, are the changes that it
 * sent to the kernel in their order, its warnings, and the leases that changed.
 */
import assert from 'node:assert/strict';
import type { PartitionLease } from '../../../../node/llc/partitions/types.ts';
import { ERRNOS, ResctrlError, type ResctrlFs } from '../../../../node/llc/resctrl/port.ts';
import { call, host, observed } from './classes-rig.ts';
import { Rig } from './partitions-rig.ts';

const KINDS: Record<string, object> = {
  pooled: { sensitive: false },
  guaranteed: { exclusive: true },
  'best-effort': { yields: { wanted: 4, waiting: 0 } },
  hungry: { slowdowns: Array.from({ length: 12 }, (_, ways) => 2.1 - ways / 10) },
  heavy: { bandwidthBytesPerSecond: 20e9 },
  far: { domain: 8 },
};

const shorten = (text: string): string =>
  text
    .replace(/fsched-\w{8}-|-1\b|\/schemata|L3:/g, '')
    .replace(/\s+/g, ' ')
    .trim();

const errnoOf = (word: string | undefined) => ERRNOS.find((code) => code === word) ?? assert.fail(word);

/** Records changes. A change that starts with a key of `faults` fails with the next of that key's error codes. */
function recording(rig: Rig, lines: string[], faults: Map<string, string[]>): ResctrlFs {
  const fs = observed(rig, () => {});
  const wrap =
    (name: 'write' | 'mkdir' | 'rmdir') =>
    async (path: string, text = '') => {
      const line = shorten(`${name} ${path === 'schemata' ? 'root' : path} ${text}`);
      const [, codes] = [...faults].find(([start, left]) => left.length > 0 && line.startsWith(start)) ?? [];
      try {
        if (codes) throw new ResctrlError(errnoOf(codes.pop()), name, null);
        await fs[name](path, text);
        lines.push(line);
      } catch (error) {
        lines.push(`${line} (${Object(error).code})`);
        throw error;
      }
    };
  return { ...fs, write: wrap('write'), mkdir: wrap('mkdir'), rmdir: wrap('rmdir') };
}

/** @param commands the first is `machine CLOSIDS RMIDS` */
export async function play([machine = '', ...commands]: readonly string[]): Promise<string[]> {
  const [, closids = 0, rmids = 0] = machine.split(' ').map(Number);
  let traffic = 0;
  await using rig = new Rig({
    machine: { closids, rmids, mba: { closids, minBandwidth: 10, granularity: 10 } },
    manager: { runBandwidth: true, maintenanceMs: 1e9 },
    counters: () => traffic,
  });
  const sent: string[] = [];
  const faults = new Map<string, string[]>();
  const leases = new Map<string, PartitionLease>();
  const shown = new Map<string, string>();
  const node = await rig.node('node-a', recording(rig, sent, faults));
  const leaseOf = (name: string) => leases.get(name) ?? assert.fail(`no lease ${name}`);
  const groupOf = (name: string) => (name === 'root' ? '' : `${leases.get(name)?.group ?? name}/`);
  const actions: Record<string, (name: string, ...rest: string[]) => unknown> = {
    async take(runId, ways, ...kinds) {
      const request = { runId, attempt: 1, domain: 0, ways: Number(ways), sensitive: true };
      const answer = await rig.drive(
        node.acquire(Object.assign(request, ...kinds.map((kind) => KINDS[kind]))),
      );
      if (answer.ok) leases.set(runId, answer.value);
      else sent.push(`refused: ${answer.error.message}`);
    },
    enter: (name, pid) => node.enter(leaseOf(name), Number(pid ?? rig.processes.fork())),
    release: (name) => node.release(leaseOf(name)),
    maintain: () => node.maintain(),
    call: async () => call(await host(rig, node)),
    fork: (pid) => rig.processes.fork(Number(pid)),
    fail: (code, ...start) => faults.set(start.join(' '), [code]),
    'fail-times': (count, code, ...start) => faults.set(start.join(' '), Array(Number(count)).fill(code)),
    offline: () => rig.fs.switchCpus([2, 3], 'off'),
    async traffic(name, bytes) {
      traffic += Number(bytes);
      rig.clock.advance(1000);
      sent.push(`peak ${(await node.observe(leaseOf(name))).bandwidthBytesPerSecond?.peak ?? 'unknown'}`);
    },
    'they-create': (name) => rig.fs.mkdir(name),
    'they-remove': (name) => rig.fs.rmdir(groupOf(name).slice(0, -1)),
    'they-mask': (name, masks) => rig.fs.write(`${groupOf(name)}schemata`, `L3:${masks}\n`),
    'they-run': (name) => rig.fs.write(`${groupOf(name)}tasks`, `${rig.processes.fork()}\n`),
    'they-evict': (pid) => rig.fs.write('tasks', `${pid}\n`),
  };
  const lines = [machine];
  for (const command of commands) {
    const [verb = '', name = '', ...rest] = command.split(' ');
    const looks = rig.looks;
    await (actions[verb] ?? assert.fail(`unknown command ${verb}`))(name, ...rest);
    if (rig.looks > looks) sent.push('scan processes');
    const output = sent.length > 0 ? [sent.splice(0).join(', ')] : [];
    for (const { level, message } of rig.log.splice(0))
      if (level === 'warn' || level === 'error') output.push(`${level}: ${message}`);
    for (const [id, { group, mask, enforcement, reason, recorded }] of leases) {
      const worst = recorded.enforcement === enforcement ? '' : ` (once ${recorded.enforcement})`;
      const state = `${id}: ${group === null ? 'no group' : `${group} ${mask?.toString(16)}`}, ${enforcement}${worst}`;
      const line = shorten(reason === null ? state : `${state}: ${reason}`);
      if (shown.get(id) !== line) output.push(line);
      shown.set(id, line);
    }
    lines.push(command, ...output.map((line) => `  ${line}`));
  }
  assert.deepEqual([...faults.values()].flat(), [], 'every fault has occurred');
  return lines;
}
