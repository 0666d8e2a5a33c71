import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  ABANDONED_MS,
  catalogOf,
  chooseBackup,
  copiesBy,
  expiredBackups,
  expiredIn,
  finishedBy,
  fittingCopies,
  type Part,
  tagsOf,
  volumeKeyOf,
} from '../../../../../../node/cluster/recovery/repository/catalog.ts';

const DAY_MS = 86_400_000;
const KEY = { tenant: 'default', name: 'data', tenantSinceMs: 0 };
const STATE = { part: 'state' } as const;
const KEYS = { part: 'keys', number: 0, clusterId: 'c', series: 's', isComplete: true } as const;
const FAILED = { ...KEYS, isComplete: false };
const { isComplete: _, ...UNMARKED } = KEYS;
const VOLUME = { part: 'volume', ...KEY, sizeBytes: 1 } as const;

const onDay = (day: number, ...parts: Part[]) =>
  parts.map((part) => ({
    id: `${part.part}${day}`,
    time: new Date(day * DAY_MS + 500).toISOString(),
    tags: tagsOf(`b${day}`, part.part === 'keys' ? { ...part, number: day } : part),
  }));
const read = (...days: ReturnType<typeof onDay>[]) => catalogOf(days.flat()) ?? assert.fail();

test('the tags of format 1 stay readable', () => {
  const tags = [
    'part=state',
    'part=volume,tenant=acme.web,name=shop-data,tenantSinceMs=17,sizeBytes=1024',
    'part=keys,number=7,clusterId=c2,series=c1',
  ];
  const time = '2026-01-01T03:00:20.101449886+01:00';
  const snapshots = tags.map((each, at) => ({
    id: `s${at}`,
    time,
    tags: `fsched=1,backup=b,${each}`.split(','),
  }));
  const atMs = Date.UTC(2026, 0, 1, 2, 0, 20, 101);
  const volume = {
    snapshot: 's1',
    atMs,
    tenant: 'acme.web',
    name: 'shop-data',
    tenantSinceMs: 17,
    sizeBytes: 1024,
  };
  assert.deepEqual(catalogOf(snapshots), {
    backups: [
      { id: 'b', number: 7, atMs, clusterId: 'c2', series: 'c1', state: 's0', keys: 's2', volumes: [volume] },
    ],
    unfinished: [],
  });
});

test("other programs' snapshots are left alone, and a later format is refused", () => {
  const time = new Date(0).toISOString();
  const others = [
    { id: 'a', time },
    { id: 'b', time, tags: ['backup=b'] },
    { id: 'c', time, tags: ['fsched=1'] },
  ];
  assert.deepEqual(catalogOf(others), { backups: [], unfinished: [] });
  assert.equal(catalogOf([{ id: 'a', time, tags: ['fsched=2', 'backup=b'] }]), null);
});

test('the newest copy is in the newest finished backup that has the volume', () => {
  const { backups } = read(
    onDay(1, STATE, VOLUME, KEYS),
    onDay(2, STATE, VOLUME, KEYS),
    onDay(3, STATE, KEYS),
    onDay(4, STATE, VOLUME),
  );
  assert.equal(fittingCopies(backups, [KEY])[0]?.snapshot, 'volume2');
  assert.equal(
    fittingCopies(finishedBy(backups, 2 * DAY_MS), [KEY])[0]?.snapshot,
    'volume2',
    'the time as it is shown',
  );
  assert.equal(fittingCopies(finishedBy(backups, 2 * DAY_MS - 1), [KEY])[0]?.snapshot, 'volume1');
  assert.equal(finishedBy(backups).length, 3);
  for (const other of [{ name: 'other' }, { tenant: 'acme' }, { tenantSinceMs: 1 }])
    assert.equal(fittingCopies(backups, [{ ...KEY, ...other }])[0], undefined);
});

test("a volume's key has the creation of its tenant, except of the default one", () => {
  const since = (tenant: string, createdAtMs?: number) =>
    volumeKeyOf(
      { tenant, name: 'a' },
      { get: () => (createdAtMs === undefined ? undefined : { createdAtMs }) },
    ).tenantSinceMs;
  assert.deepEqual(
    { own: since('acme', 9), usual: since('default', 9), deleted: since('acme') },
    { own: 9, usual: 0, deleted: -1 },
  );
});

test('old backups expire, except the last three and the last copy of a volume that exists', () => {
  const catalog = read(
    ...[1, 2].map((day) => onDay(day, STATE, VOLUME, KEYS)),
    ...[3, 4, 5, 6, 7].map((day) => onDay(day, STATE, KEYS)),
  );
  const expired = (day: number, volumes = [KEY]) =>
    expiredIn(catalog, { keepMs: 4 * DAY_MS, nowMs: day * DAY_MS + 500, groups: [volumes] }).join(' ');
  assert.equal(expired(5), '');
  assert.equal(expired(7), 'state2 state1 volume1 keys1');
  assert.equal(expired(7, []), 'state2 volume2 keys2 state1 volume1 keys1');
  assert.equal(expired(9999), 'state4 keys4 state3 keys3 state2 state1 volume1 keys1');
});

test('the parts of an unfinished backup expire after a day', () => {
  const expired = (nowMs: number) =>
    expiredIn(read(onDay(0, STATE, VOLUME)), { keepMs: 0, nowMs, groups: [[KEY]] });
  assert.deepEqual(expired(ABANDONED_MS + 500), []);
  assert.deepEqual(expired(ABANDONED_MS + 501), ['state0', 'volume0']);
});

test('a backup of a clock that was ahead does not stay the newest', () => {
  const ahead = onDay(1, STATE, VOLUME, KEYS).map((each) => ({ ...each, time: '2099-01-01T00:00:00Z' }));
  assert.equal(
    fittingCopies(read(ahead, onDay(2, STATE, VOLUME, KEYS)).backups, [KEY])[0]?.snapshot,
    'volume2',
  );
});

const daysOf = (...keys: Part[]) => read(...keys.map((each, day) => onDay(day, STATE, each))).backups;
const expiredOf = (...keys: Part[]) =>
  expiredBackups(daysOf(...keys), { keepMs: DAY_MS, nowMs: 99 * DAY_MS, groups: [] }).map(({ id }) => id);

test('only complete backups count as the last three', () => {
  assert.deepEqual(expiredOf(KEYS, KEYS, KEYS, FAILED, FAILED, KEYS), ['b4', 'b3', 'b0']);
});

test('backups without a verdict stay until three are known to be complete', () => {
  assert.deepEqual(expiredOf(UNMARKED, UNMARKED, KEYS, KEYS), []);
  assert.deepEqual(expiredOf(UNMARKED, UNMARKED, KEYS, KEYS, KEYS), ['b1', 'b0']);
});

test('a failed backup is chosen only by its very time, or for lack of another', () => {
  const backups = daysOf(FAILED, UNMARKED, KEYS, FAILED, FAILED);
  const chosen = (atMs?: number) => chooseBackup(backups, atMs)?.id;
  assert.equal(chosen(), 'b2');
  assert.equal(chosen(3 * DAY_MS + 1000), 'b2');
  assert.equal(chosen(3 * DAY_MS), 'b3');
  assert.equal(chosen(2 * DAY_MS - 1), 'b1');
  assert.equal(chosen(DAY_MS - 1), 'b0');
  assert.equal(chosen(-1), undefined);
});

const PARTIAL = { ...FAILED, sets: 1 };
const IN_SET = { ...VOLUME, setId: 'v' };
const WHOLE = { part: 'set', setId: 'v', isComplete: true } as const;

test('a volume counts only with its set, and a complete set is preferred to a newer one that is not', () => {
  const catalog = read(
    onDay(1, STATE, IN_SET, WHOLE, PARTIAL),
    onDay(2, STATE, IN_SET, { ...WHOLE, isComplete: false }, PARTIAL),
    onDay(3, STATE, IN_SET, PARTIAL),
  );
  const { backups, unfinished } = catalog;
  assert.deepEqual(
    backups.map(({ isComplete }) => isComplete),
    [false, false, true],
  );
  assert.deepEqual(
    unfinished.map(({ snapshot }) => snapshot),
    ['volume3'],
  );
  assert.equal(chooseBackup(backups)?.id, 'b3');
  assert.equal(fittingCopies(backups, [KEY])[0]?.snapshot, 'volume1');
  assert.equal(fittingCopies(backups.slice(0, 2), [KEY])[0]?.snapshot, 'volume2', 'for lack of another');
});

test('a set that followed its keys is not given for a time before it, unless that names the backup', () => {
  const late = onDay(1, IN_SET, WHOLE).map((each) => ({ ...each, time: new Date(2 * DAY_MS).toISOString() }));
  const { backups } = read(onDay(1, STATE, PARTIAL), late);
  const countBy = (atMs: number) => fittingCopies(copiesBy(backups, atMs), [KEY]).length;
  assert.deepEqual(
    { named: countBy(DAY_MS), between: countBy(1.5 * DAY_MS), after: countBy(2 * DAY_MS) },
    { named: 1, between: 0, after: 1 },
  );
});

test('the failed backups of 0.7.1 expire, apart from the last complete and the newest copy of a volume', () => {
  const catalog = read(
    ...[1, 2].map((day) => onDay(day, STATE, VOLUME, KEYS)),
    ...[3, 4].map((day) => onDay(day, STATE, VOLUME, FAILED)),
    ...[5, 6, 7].map((day) => onDay(day, STATE, PARTIAL)),
  );
  assert.equal(fittingCopies(catalog.backups, [KEY])[0]?.snapshot, 'volume4');
  assert.equal(
    expiredIn(catalog, { keepMs: 0, nowMs: 99 * DAY_MS, groups: [[KEY]] }).join(' '),
    'state4 state3 volume3 keys3 state2 state1 volume1 keys1',
  );
});

test('a volume that waits for its set stays for as long as its backup is open', () => {
  const catalog = read(onDay(1, STATE, IN_SET, PARTIAL));
  const expired = (...open: string[]) =>
    expiredIn(catalog, { keepMs: 0, nowMs: 99 * DAY_MS, groups: [[KEY]], open: new Set(open) });
  assert.deepEqual(expired('b1'), []);
  assert.deepEqual(expired(), ['volume1']);
});

test('a restore keeps the copies that it still needs, although later backups have newer ones', () => {
  const catalog = read(
    onDay(1, STATE, VOLUME, KEYS),
    onDay(2, STATE, KEYS),
    ...[3, 4, 5].map((day) => onDay(day, STATE, VOLUME, KEYS)),
  );
  const retention = { keepMs: 0, nowMs: 99 * DAY_MS, groups: [[KEY]] };
  assert.deepEqual(expiredIn(catalog, { ...retention, restoring: { backup: 'b2', groups: [[KEY]] } }), [
    'state2',
    'state1',
  ]);
  assert.ok(expiredIn(catalog, retention).includes('volume1'), 'after the restore');
});
