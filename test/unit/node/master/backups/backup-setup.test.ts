import assert from 'node:assert/strict';
import { test } from 'node:test';
import { codeOf } from '../volumes/fixture.ts';
import { backupCluster, REQUEST } from './fixture.ts';

const DAY = 86_400;
const BARE = { address: REQUEST.address, credentials: REQUEST.credentials };
const CHOSEN = { cron: '0 4 * * 1', timezone: 'Europe/Berlin', keepSeconds: 400 * DAY };

test('omitted settings stay, also while backups were off, and in another repository', async () => {
  const { setUp, backups, plan, idle, repository } = backupCluster();
  await setUp(CHOSEN);
  await backups.turnOff();
  await backups.turnOff();
  await backups.setUp(BARE).finally(idle);
  assert.partialDeepStrictEqual(plan(), CHOSEN);
  Object.assign(repository, { repositoryId: 'other', snapshots: [] });
  await backups.setUp({ ...BARE, timezone: 'UTC' }).finally(idle);
  assert.partialDeepStrictEqual(plan(), { ...CHOSEN, timezone: 'UTC' });
});

test("a state from an early backup takes the repository's longer retention", async () => {
  const { setUp, backups, plans, plan, world } = backupCluster();
  await setUp();
  const early = plan();
  await setUp(CHOSEN);
  await plans.change(() => early);
  world.clusterId = 'restored';
  await backups.setUp(BARE);
  assert.equal(plan().keepSeconds, CHOSEN.keepSeconds);
});

test('a shorter retention stays although no backup has been made with it', async () => {
  const { setUp, backups, plan, repository } = backupCluster();
  await setUp(CHOSEN);
  repository.before.saveFile = () => Promise.reject(new Error('access denied'));
  await setUp({ keepSeconds: DAY });
  await backups.setUp(BARE);
  assert.equal(plan().keepSeconds, DAY);
});

test('a preview lists exactly the backups that a shorter retention then deletes, and changes nothing', async () => {
  const { setUp, backups, backUp, plan, clock, repository } = backupCluster();
  const kept = async () => (await repository.catalog()).backups.map(({ id }) => id);
  const previewed = async (keepSeconds: number) => {
    const answer = await backups.preview({ ...BARE, keepSeconds });
    return answer.ok ? answer.value.map(({ id }) => id) : assert.fail(answer.error.message);
  };
  assert.deepEqual(await previewed(DAY), []);
  assert.equal(repository.repositoryId, null);
  await setUp({ keepSeconds: 10 * DAY });
  for (const days of [5, 1, 1, 1]) {
    clock.advance(1000 * days * DAY);
    await backUp();
  }
  clock.advance(3000 * DAY);
  const { revision } = plan();
  assert.deepEqual(await previewed(10 * DAY), [], 'b1 expires anyway');
  assert.deepEqual(await previewed(DAY), ['b3', 'b2']);
  assert.equal(plan().revision, revision);
  await setUp({ keepSeconds: DAY });
  assert.deepEqual(await kept(), ['b6', 'b5', 'b4']);
  assert.equal(codeOf(await backups.preview({ ...BARE, cron: 'nightly' })), 'BAD_REQUEST');
});
