import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GroupNames } from '../../../../node/llc/groups/group-names.ts';
import { isAbsent, survey, unlessVanished } from '../../../../node/llc/groups/survey.ts';
import { ResctrlError, type ResctrlFs } from '../../../../node/llc/resctrl/port.ts';
import type { ResctrlTopology } from '../../../../node/llc/resctrl/resctrl-topology.ts';
import { messageOf } from '../../../../protocols/schema/outcome.ts';

const TOPOLOGY = {
  ways: 8,
  domains: [
    { id: 0, cpus: [0] },
    { id: 1, cpus: [1] },
  ],
} as unknown as ResctrlTopology;
const NAMES = new GroupNames('node');
const failure = (code: ResctrlError['code']) => new ResctrlError(code, 'read', null);
const fsWith = (files: Record<string, string>, reads: string[] = []) =>
  ({
    list: async () => [...new Set(Object.keys(files).map((path) => path.split('/')[0]))],
    async read(path: string) {
      reads.push(path);
      return files[path] ?? Promise.reject(failure('ENOENT'));
    },
  }) as unknown as ResctrlFs;
const group = (mask: string, more: Record<string, string> = { tasks: '7\n' }, name = 'g') =>
  Object.fromEntries(
    Object.entries({ schemata: `L3:0=${mask}\nMB:0=100\n`, ...more }).map(([file, text]) => [
      `${name}/${file}`,
      text,
    ]),
  );

for (const [title, files, held, overlapping] of [
  ['with a narrow mask holds its ways', group('3'), 0x3, []],
  ['holds its data and its code ways', group('', { schemata: 'L3CODE:0=3\nL3DATA:0=4\n' }), 0x7, []],
  [
    'holds no ways by its other resources',
    group('', { schemata: 'L3_MAX:0=100\nL3_MIN:0=5\nL2:0=c\nSMBA:0=8\nL3:0=3\n' }),
    0x3,
    [],
  ],
  ['holds its ways beside those of another', { ...group('3'), ...group('8', {}, 'x') }, 0xb, []],
  ['holds its ways in a domain that has just come online', { ...group('3'), schemata: 'L3:1=f0\n' }, 0x3, []],
  ["that covers the root group's mask overlaps", group('f8'), 0, ['g']],
  ['without threads or CPUs does neither', group('ff', { tasks: '', cpus_list: '\n' }), 0, []],
  ['with CPUs of another domain does not overlap', group('ff', { cpus_list: '1\n' }), 0, []],
  ['with a CPU of the domain overlaps', group('ff', { cpus_list: '0-1\n' }), 0, ['g']],
  ['with an unknown CPU overlaps', group('ff', { cpus_list: '9\n' }), 0, ['g']],
  [
    'with all ways beside an exclusive one claims none',
    { ...group('7f', { mode: 'shareable\n' }), ...group('80', { mode: 'exclusive\n' }, 'x') },
    0x80,
    [],
  ],
  [
    "that is another node's cache class claims no ways",
    group('3', {}, new GroupNames('other').ofClass('streaming')),
    0,
    [],
  ],
  ['of this node is not foreign', group('3', { tasks: '7\n' }, NAMES.pool), 0, []],
  ['that vanishes is skipped', { 'g/tasks': '7\n' }, 0, []],
] as const)
  test(`a resctrl group ${title}`, async () => {
    const seen = await survey(fsWith({ schemata: 'L3:0=f0\n', ...files }), TOPOLOGY, NAMES);
    assert.deepEqual([seen.foreignMasks.get(0) ?? 0, [...seen.overlapping.keys()]], [held, overlapping]);
  });

test('a survey lists only the threads of groups that could overlap, and fails without a mount', async () => {
  const reads: string[] = [];
  await survey(
    fsWith({ schemata: 'L3:0=f0\n', ...group('3'), ...group('ff', {}, 'open') }, reads),
    TOPOLOGY,
    NAMES,
  );
  assert.deepEqual(
    reads.filter((path) => path.endsWith('tasks')),
    ['open/tasks'],
  );
  await assert.rejects(survey(fsWith({}), TOPOLOGY, NAMES), isAbsent);
});

test("only resctrl's own error for a group that is really gone counts as its removal", async () => {
  const fs = fsWith(group('3'));
  const outcomeOf = (name: string, error?: unknown) =>
    unlessVanished(fs, name, async () => (error ? Promise.reject(error) : undefined)).catch(messageOf);
  assert.deepEqual(
    [await outcomeOf('g'), await outcomeOf('gone'), await outcomeOf('gone', failure('ENOENT'))],
    [true, false, false],
  );
  for (const [name, error] of [
    ['g', failure('ENOENT')],
    ['gone', failure('EPERM')],
    ['gone', Object.assign(new Error('of /proc'), { code: 'ENOENT' })],
  ] as const)
    assert.equal(await outcomeOf(name, error), error.message);
  assert.equal(await outcomeOf('g', 'text'), 'text');
});

test('each group of another program takes a CLOSID, unless its region is locked', async () => {
  const files = {
    schemata: 'L3:0=f0\n',
    mba_MBps_event: 'mbm_local_bytes\n',
    ...group('1', { mode: 'pseudo-locked\n' }, 'locked'),
    ...group('', { mode: 'pseudo-locksetup\n', schemata: 'L3:uninitialized\n' }, 'locking'),
    ...group('ff', {}, 'idle'),
    ...group('ff', {}, NAMES.pool),
  };
  const closidsOf = async (closids: number) =>
    (await survey(fsWith(files), { ...TOPOLOGY, closids }, NAMES)).closids;
  assert.equal(await closidsOf(8), 5);
  assert.equal(await closidsOf(2), 0);
});
