import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeRestore, lacksOf } from '../../../cli/restore-report.ts';
import type { PlannedVolume, Restored } from '../../../node/cluster/recovery/restore.ts';

const VOLUME: PlannedVolume = {
  tenant: 'default',
  name: 'data',
  sizeBytes: 1,
  savedAtMs: 1000,
  isOlder: false,
};
const FROM_FILE: Restored = {
  clusterId: 'original',
  newClusterId: 'restored',
  node: 'a',
  version: '0.6.1',
  index: 1,
  term: 1,
  takenAtMs: 0,
  tasks: 1,
  runs: 0,
  files: 1,
  fileBytes: 1,
  missingFiles: 0,
  withoutFile: [],
  withoutImage: [],
  withoutVariant: [],
  withSecrets: [],
  nodeOptions: { https: 'accept-terms', label: 'gpu' },
  volumes: [{ ...VOLUME, savedAtMs: null, isOlder: true }],
};
const WHOLE: Restored = {
  ...FROM_FILE,
  isComplete: true,
  hidesLater: false,
  passedOverAtMs: [],
  volumes: [VOLUME],
};
const BY_HAND = {
  dataDir: '/my node',
  serviceFile: null,
  isRehearsal: false,
  applied: { added: [], kept: [], problems: [] },
};

test('a restore from a repository is whole only if nothing is missing, older or unreadable', () => {
  const lacks = (changes: Partial<Restored>) => lacksOf({ ...WHOLE, ...changes }).join('\n');
  assert.equal(lacks({ passedOverAtMs: [5000], earlierAtMs: 500 }), '');
  assert.match(lacks({ isComplete: false, earlierAtMs: 7500 }), /restore with --at 1970-01-01T00:00:07Z$/);
  assert.match(lacks({ volumes: FROM_FILE.volumes }), /^no backup has the files of these volumes: data$/);
  assert.match(
    lacks({ volumes: [{ ...VOLUME, isOlder: true, functionName: 'shop' }], earlierAtMs: 500 }),
    /^these volumes are older than the rest: data \(function shop\), so .*accept[^\n]*$/,
  );
  assert.match(
    lacks({ volumes: [VOLUME, { ...VOLUME, name: 'bad', problem: 'damaged' }] }),
    /cannot be read: bad /,
  );
  assert.match(lacks({ withoutFile: ['shop'] }), /code of these functions is missing: shop/);
  assert.match(lacks({ isComplete: false }), /failed when it was made/);
  assert.match(lacks({ hidesLater: true }), /a later backup is damaged/);
  assert.deepEqual(lacksOf(FROM_FILE), []);
});

test('the report names the newest backup that was passed over', () => {
  const report = (passedOverAtMs: number[]) =>
    describeRestore({ ...WHOLE, passedOverAtMs }, BY_HAND).join('\n');
  assert.match(report([9500, 5000]), /PASSED OVER 2 later backups that failed; --at 1970-01-01T00:00:09Z /);
  assert.doesNotMatch(report([]), /PASSED OVER|moved|added to|already in/);
});

test('the report ends with the commands for this machine and this kind of copy', () => {
  const byHand = describeRestore(WHOLE, BY_HAND).join('\n');
  assert.match(
    byHand,
    /\n {2}fsched start --data-dir '\/my node' --https accept-terms --label gpu\n.*fsched promote/,
  );
  const applied = { added: ['https'], kept: ['label'], problems: [] };
  const service = { ...BY_HAND, serviceFile: '/etc/c.json', isRehearsal: true, applied };
  const packaged = describeRestore({ ...WHOLE, setAside: '/aside' }, service).join('\n');
  assert.match(packaged, /added to \/etc\/c.json: https\n.*unchanged: label\n.*\nmoved .* \/aside\n/);
  assert.match(packaged, /\n {2}systemctl start fsched\nIt is a rehearsal/);
  assert.doesNotMatch(packaged, /promote/);
});
