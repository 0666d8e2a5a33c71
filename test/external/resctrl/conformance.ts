/**
 * Checks the resctrl behaviour that the daemon relies on. Every test run checks the emulator, and
 * `npm test -- resctrl` checks a real mount. The tests use their own groups and undo their changes.
 */
import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import { fullMask, lowestRun, without } from '../../../node/llc/masks.ts';
import { readOccupancy } from '../../../node/llc/resctrl/occupancy.ts';
import { formatSchemata, parseSchemata, parseSizes } from '../../../node/llc/resctrl/schemata.ts';
import { ConformanceFixture, type OpenSubject, refusal } from './fixture.ts';

export function describeResctrl(label: string, open: OpenSubject): void {
  describe(label, { concurrency: false }, () => {
    const check = (name: string, body: (fixture: ConformanceFixture, test: TestContext) => Promise<void>) =>
      test(name, async (test) => {
        await using subject = await open();
        await subject.fs.locked(async () => {
          await using fixture = await ConformanceFixture.open(subject);
          await body(fixture, test);
        });
      });
    check('reports a consistent topology', reportsTopology);
    check('creates a shareable group with ways and without threads', startsGroups);
    check('stores the masks that are written', holdsMasks);
    check('refuses invalid schemata and keeps the previous ones', refusesSchemata);
    check('checks all lines before it applies one', checksAllLines);
    check('refuses an exclusive group that overlaps', refusesOverlap);
    check('keeps others out of an exclusive group', keepsOthersOut);
    check('moves threads, and children with them', movesThreads);
    check('returns the threads of a removed group to the root group', returnsThreadsToRoot);
    check('refuses invalid thread ids', refusesNonThreads);
    check('permits groups at the top only', permitsTopOnly);
    check('runs out of CLOSIDs, and reuses a freed one', runsOutOfClosids);
    check('reports occupancy for monitor groups', countsInMonitors);
    check('limits memory bandwidth', narrowsBandwidth);
  });
}

async function reportsTopology(fixture: ConformanceFixture): Promise<void> {
  const { fs, topology } = fixture;
  assert.ok(topology.ways >= topology.minWays && topology.ways <= 32);
  assert.equal(fixture.fullMask, fullMask(topology.ways));
  assert.ok(topology.closids >= 2);
  assert.ok(topology.domains.length >= 1);
  for (const domain of topology.domains) assert.ok(domain.wayBytes > 0);
  assert.equal(without(topology.shareableBits, fixture.fullMask), 0);
  const resources = parseSchemata(await fs.read('schemata')).map(({ resource }) => resource);
  for (const cache of topology.caches) assert.ok(resources.includes(cache));
}

async function startsGroups(fixture: ConformanceFixture): Promise<void> {
  const { fs, topology } = fixture;
  const group = await fixture.group('new');
  const files = await fs.list(group);
  for (const name of ['cpus', 'cpus_list', 'mode', 'schemata', 'size', 'tasks'])
    assert.ok(files.includes(name));
  assert.equal(await fs.read(`${group}/mode`), 'shareable\n');
  assert.equal(await fs.read(`${group}/tasks`), '');
  assert.equal(await fs.read(`${group}/cpus_list`), '\n');
  const sizes = parseSizes(await fs.read(`${group}/size`));
  for (const { resource, values } of parseSchemata(await fs.read(`${group}/schemata`))) {
    if (!resource.startsWith('L3')) continue;
    assert.deepEqual(
      [...values.keys()],
      topology.domains.map(({ id }) => id),
    );
    for (const [id, mask] of values) {
      const ways = mask.toString(2).replaceAll('0', '').length;
      assert.ok(ways >= topology.minWays);
      const wayBytes = topology.domains.find((domain) => domain.id === id)?.wayBytes;
      assert.equal(sizes.find((line) => line.resource === resource)?.values.get(id), ways * (wayBytes ?? 0));
    }
  }
}

async function holdsMasks(fixture: ConformanceFixture): Promise<void> {
  const { fs, topology, cache, firstDomain } = fixture;
  const group = await fixture.group('masks');
  const before = parseSchemata(await fs.read(`${group}/schemata`));
  const narrow = fullMask(topology.minWays);
  const written = formatSchemata([{ resource: cache, values: new Map([[firstDomain, narrow]]) }]);
  for (const text of [written, `  ${written}`, `${cache}:${firstDomain}=0x${narrow.toString(16)};\n`]) {
    await fs.write(`${group}/schemata`, fixture.fullLines(fixture.fullMask));
    await fs.write(`${group}/schemata`, text);
    for (const line of parseSchemata(await fs.read(`${group}/schemata`))) {
      if (!line.resource.startsWith('L3')) continue;
      for (const [id, mask] of line.values) {
        const isWritten = line.resource === cache && id === firstDomain;
        assert.equal(mask, isWritten ? narrow : fixture.fullMask, `${line.resource}:${id} after ${text}`);
      }
    }
  }
  // The kernel accepts its own padded output as input.
  await fs.write(`${group}/schemata`, formatSchemata(before));
  assert.deepEqual(parseSchemata(await fs.read(`${group}/schemata`)), before);
}

async function refusesSchemata(fixture: ConformanceFixture): Promise<void> {
  const { fs, topology, cache, firstDomain: id } = fixture;
  const group = await fixture.group('wrong');
  const tooWide = (2 ** topology.ways).toString(16);
  const unknown = Math.max(...topology.domains.map((domain) => domain.id)) + 1;
  const wrong: [string, RegExp | null][] = [
    [`${cache}:${id}=1`, null],
    ['', null],
    ['\n', /Missing ':'/],
    [`${cache}:\n`, /Missing '.*' value/],
    [`${cache}:${unknown}=1\n`, null],
    [`${cache}:${id}=${tooWide}\n`, /Mask out of range/],
    [`${cache}:${id}=zz\n`, /Non-hex/],
    [`${cache}:${id}\n`, /Missing '='/],
    [`${cache}:${id}=${fixture.fullMask.toString(16)};${id}=${fixture.fullMask.toString(16)}\n`, /Duplicate/],
    [`NOSUCH:${id}=1\n`, /Unknown or unsupported resource name 'NOSUCH'/],
  ];
  if (!fixture.sparseMasks && topology.ways > 2) wrong.push([`${cache}:${id}=5\n`, /non-consecutive/]);
  if (Number(await fs.read(`info/${cache}/min_cbm_bits`)) > 0)
    wrong.push([`${cache}:${id}=0\n`, /out of range/]);
  const before = await fs.read(`${group}/schemata`);
  for (const [text, why] of wrong) {
    const error = await refusal(fs.write(`${group}/schemata`, text));
    assert.equal(error?.code, 'EINVAL', JSON.stringify(text));
    if (why !== null) assert.match(error?.lastCmdStatus ?? '', why);
    assert.equal(await fs.read(`${group}/schemata`), before, JSON.stringify(text));
  }
}

async function checksAllLines(fixture: ConformanceFixture): Promise<void> {
  const { fs, topology, cache, firstDomain } = fixture;
  const group = await fixture.group('lines');
  const before = await fs.read(`${group}/schemata`);
  const good = `${cache}:${firstDomain}=${fullMask(topology.minWays).toString(16)}\n`;
  const error = await refusal(fs.write(`${group}/schemata`, `${good}NOSUCH:0=1\n`));
  assert.equal(error?.code, 'EINVAL');
  assert.equal(await fs.read(`${group}/schemata`), before);
}

async function refusesOverlap(fixture: ConformanceFixture): Promise<void> {
  const { fs } = fixture;
  const group = await fixture.group('overlap');
  await fixture.group('other');
  await fs.write(`${group}/schemata`, fixture.fullLines(fixture.fullMask));
  const error = await refusal(fs.write(`${group}/mode`, 'exclusive\n'));
  assert.equal(error?.code, 'EINVAL');
  assert.match(error?.lastCmdStatus ?? '', /overlaps/);
  assert.equal(await fs.read(`${group}/mode`), 'shareable\n');
  for (const text of ['exclusive', 'bogus\n']) {
    assert.equal((await refusal(fs.write(`${group}/mode`, text)))?.code, 'EINVAL');
  }
}

/**
 * This is the only test that changes the root group. The fixture restores the root group's cache ways even after a
 * failure.
 */
async function keepsOthersOut(fixture: ConformanceFixture, test: TestContext): Promise<void> {
  const { fs, topology } = fixture;
  const usable = lowestRun(without(fixture.fullMask, topology.shareableBits));
  const own = (usable & (fullMask(topology.minWays) * (usable & -usable))) >>> 0;
  const rest = lowestRun(without(fixture.fullMask, own));
  if ((await fixture.groups()).length > 0) return test.skip('other programs have groups here');
  if (own === 0 || rest === 0) return test.skip('all ways are shared with I/O');
  const group = await fixture.group('exclusive');
  await fs.write(`${group}/schemata`, fixture.fullLines(own));
  await fs.write('schemata', fixture.fullLines(rest));
  await fs.write(`${group}/mode`, 'exclusive\n');
  assert.equal(await fs.read(`${group}/mode`), 'exclusive\n');
  const other = await fixture.group('kept-out');
  for (const { resource, values } of parseSchemata(await fs.read(`${other}/schemata`))) {
    if (resource.startsWith('L3')) for (const mask of values.values()) assert.equal(mask & own, 0);
  }
  for (const path of [`${other}/schemata`, 'schemata']) {
    const error = await refusal(fs.write(path, fixture.fullLines(fixture.fullMask)));
    assert.equal(error?.code, 'EINVAL');
    assert.match(error?.lastCmdStatus ?? '', /Overlaps with exclusive group/);
  }
  const growth = await refusal(fs.write(`${group}/schemata`, fixture.fullLines(fixture.fullMask)));
  assert.equal(growth?.code, 'EINVAL');
  await fs.write(`${group}/mode`, 'shareable\n');
  await fs.write(`${other}/schemata`, fixture.fullLines(fixture.fullMask));
}

async function movesThreads(fixture: ConformanceFixture): Promise<void> {
  const { fs } = fixture;
  const first = await fixture.group('first');
  const second = await fixture.group('second');
  const parent = await fixture.spawn();
  assert.ok((await fixture.tids('')).includes(parent.pid));
  const before = await parent.fork();
  await fs.write(`${first}/tasks`, `${parent.pid}\n`);
  assert.deepEqual(await fixture.tids(first), [parent.pid]);
  assert.ok(!(await fixture.tids('')).includes(parent.pid));
  const child = await parent.fork();
  assert.deepEqual((await fixture.tids(first)).sort(ascending), [parent.pid, child].sort(ascending));
  // A child that was forked before the move stays in its group.
  assert.ok((await fixture.tids('')).includes(before));
  // The tasks file needs no trailing newline.
  await fs.write(`${second}/tasks`, String(parent.pid));
  assert.deepEqual(await fixture.tids(first), [child]);
  assert.deepEqual(await fixture.tids(second), [parent.pid]);
}

async function returnsThreadsToRoot(fixture: ConformanceFixture): Promise<void> {
  const { fs } = fixture;
  const group = await fixture.group('removed');
  const process = await fixture.spawn();
  await fs.write(`${group}/tasks`, `${process.pid}\n`);
  await fs.rmdir(group);
  assert.ok((await fixture.tids('')).includes(process.pid));
  assert.equal((await refusal(fs.rmdir(group)))?.code, 'ENOENT');
  assert.equal((await refusal(fs.read(`${group}/schemata`)))?.code, 'ENOENT');
}

async function refusesNonThreads(fixture: ConformanceFixture): Promise<void> {
  const { fs } = fixture;
  const group = await fixture.group('nobody');
  const ended = await fixture.spawn();
  await ended.end();
  assert.equal((await refusal(fs.write(`${group}/tasks`, `${ended.pid}\n`)))?.code, 'ESRCH');
  for (const text of ['-1\n', 'abc\n', '1 2\n', '1\n2\n']) {
    assert.equal((await refusal(fs.write(`${group}/tasks`, text)))?.code, 'EINVAL', JSON.stringify(text));
  }
  assert.deepEqual(await fixture.tids(group), []);
}

async function permitsTopOnly(fixture: ConformanceFixture): Promise<void> {
  const { fs } = fixture;
  const group = await fixture.group('top');
  assert.equal((await refusal(fs.mkdir(group)))?.code, 'EEXIST');
  assert.equal((await refusal(fs.mkdir(`${group}/below`)))?.code, 'EPERM');
  // The error changed to ENODEV in some kernel between 6.12 and 7.3.
  assert.ok(['EPERM', 'ENODEV'].includes((await refusal(fs.mkdir('info/below')))?.code ?? ''));
  assert.equal((await refusal(fs.rmdir('info')))?.code, 'EPERM');
  assert.equal((await refusal(fs.rmdir(`${group}/tasks`)))?.code, 'ENOTDIR');
  assert.equal((await refusal(fs.write(`${group}/size`, '\n')))?.code, 'EACCES');
  assert.equal((await refusal(fs.write(`${group}/nothing`, '\n')))?.code, 'ENOENT');
  assert.equal((await refusal(fs.read(group)))?.code, 'EISDIR');
  assert.equal((await refusal(fs.list(`${group}/tasks`)))?.code, 'ENOTDIR');
}

async function runsOutOfClosids(fixture: ConformanceFixture, test: TestContext): Promise<void> {
  const { fs, topology } = fixture;
  const free = topology.closids - 1 - (await fixture.groups()).length;
  if (fixture.rmids > 0 && fixture.rmids <= topology.closids + 1)
    return test.skip('RMIDs would run out first');
  const made: string[] = [];
  for (let index = 0; index < free; index++) made.push(await fixture.group(`full-${index}`));
  const error = await refusal(fixture.group('one-too-many'));
  assert.equal(error?.code, 'ENOSPC');
  assert.match(error?.lastCmdStatus ?? '', /Out of CLOSIDs/);
  const last = made.at(-1);
  if (last === undefined) return;
  await fs.rmdir(last);
  await fixture.group('again');
}

async function countsInMonitors(fixture: ConformanceFixture, test: TestContext): Promise<void> {
  const { fs, topology } = fixture;
  const group = await fixture.group('counted');
  if (fixture.rmids === 0) {
    assert.deepEqual(await readOccupancy(fs, group), []);
    return test.skip('this machine has no cache monitoring');
  }
  const monitor = `${group}/mon_groups/part`;
  await fixture.mkdir(monitor);
  const process = await fixture.spawn();
  const outside = await refusal(fs.write(`${monitor}/tasks`, `${process.pid}\n`));
  assert.equal(outside?.code, 'EINVAL');
  await fs.write(`${group}/tasks`, `${process.pid}\n`);
  await fs.write(`${monitor}/tasks`, `${process.pid}\n`);
  assert.deepEqual(await fixture.tids(monitor), [process.pid]);
  assert.deepEqual(await fixture.tids(group), [process.pid]);
  for (const path of ['', group, monitor]) {
    const counters = await readOccupancy(fs, path);
    assert.deepEqual(
      counters.map(({ domain }) => domain),
      topology.domains.map(({ id }) => id),
    );
    for (const { llcOccupancy } of counters) assert.ok(llcOccupancy === null || llcOccupancy >= 0);
  }
  await fs.rmdir(monitor);
  assert.deepEqual(await fixture.tids(group), [process.pid]);
}

async function narrowsBandwidth(fixture: ConformanceFixture, test: TestContext): Promise<void> {
  const { fs, topology, firstDomain } = fixture;
  if (topology.mba === null) return test.skip('this machine has no memory bandwidth allocation');
  const group = await fixture.group('bandwidth');
  const { minBandwidth } = topology.mba;
  const read = async () =>
    parseSchemata(await fs.read(`${group}/schemata`))
      .find(({ resource }) => resource === 'MB')
      ?.values.get(firstDomain);
  await fs.write(`${group}/schemata`, `MB:${firstDomain}=${minBandwidth}\n`);
  assert.equal(await read(), minBandwidth);
  assert.equal((await refusal(fs.write(`${group}/schemata`, `MB:${firstDomain}=ten\n`)))?.code, 'EINVAL');
  assert.equal(await read(), minBandwidth);
}

const ascending = (left: number, right: number): number => left - right;
