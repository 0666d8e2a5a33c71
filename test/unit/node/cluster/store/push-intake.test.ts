import assert from 'node:assert/strict';
import { test } from 'node:test';
import { UNREFERENCED_MS } from '../../../../../node/cluster/store/blobs/backend.ts';
import { PushIntake } from '../../../../../node/cluster/store/blobs/push-intake.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const MAX_BYTES = 1000;
const sha = (index: number): string => index.toString(16).padStart(64, '0');

function setUp() {
  const clock = new FakeClock();
  const named = new Set<string>();
  const intake = new PushIntake(
    { maxBytes: MAX_BYTES },
    { blobSync: { named: () => named }, isMaster: async (id) => id === 'master', clock },
  );
  const push = async (index: number, size: number, from = 'master'): Promise<boolean> =>
    (await intake.refuse(from, sha(index), size)) === null;
  return { intake, clock, named, push };
}

test('only the master may push blobs, and only up to the maximum blob size', async () => {
  const { intake, push } = setUp();
  assert.equal(await push(1, MAX_BYTES), true);
  assert.equal(await push(2, 1, 'a member'), false);
  assert.equal(await push(3, MAX_BYTES + 1), false);
  assert.equal((await intake.refuse('master', sha(4), 1024 ** 4))?.code, 'REFUSED');
});

test('uncommitted blobs are limited to four times the maximum size, and stop counting after an hour', async () => {
  const { intake, clock, push } = setUp();
  for (let index = 0; index < 4; index += 1) {
    assert.equal(await push(index, MAX_BYTES), true);
    intake.settle(sha(index), true);
  }
  assert.equal(await push(9, 1), false);
  assert.equal(await push(0, MAX_BYTES), true, 'one that is here is not more');
  intake.settle(sha(0), true);
  clock.advance(UNREFERENCED_MS + 1);
  assert.equal(await push(9, 1), true);
});

test('committed blobs and failed pushes stop counting against the limit on uncommitted blobs', async () => {
  const { intake, named, push } = setUp();
  for (let index = 0; index < 4; index += 1) await push(index, MAX_BYTES);
  assert.equal(await push(4, MAX_BYTES), false);
  intake.settle(sha(0), false);
  assert.equal(await push(4, MAX_BYTES), true);
  assert.equal(await push(5, MAX_BYTES), false);
  intake.settle(sha(1), true);
  named.add(sha(1));
  assert.equal(await push(5, MAX_BYTES), true);
});

test('a push in progress still counts against the limit when another push of the same blob fails', async () => {
  const { intake, push } = setUp();
  for (let index = 0; index < 4; index += 1) await push(index, MAX_BYTES);
  await push(0, MAX_BYTES);
  intake.settle(sha(0), false);
  assert.equal(await push(4, MAX_BYTES), false);
});

test('the number of uncommitted blobs is limited, however small they are', async () => {
  const { push } = setUp();
  for (let index = 0; index < 4096; index += 1) assert.equal(await push(index, 0), true);
  assert.equal(await push(4096, 0), false);
});
