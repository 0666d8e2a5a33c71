import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import type { LogStore } from '../../../../../node/cluster/consensus/log-store.ts';
import { openLevelLogStore } from '../../../../../node/cluster/store/level-log-store.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';

test('a log that requires an unsupported feature level can be opened only if it was cleared', async (context) => {
  const root = directoryWith(context);
  const withStore = async (work: (store: LogStore) => Promise<unknown>): Promise<void> => {
    await using store = await openLevelLogStore({ directory: join(root, 'log') });
    await work(store);
  };
  await withStore((store) => store.requireFeatureLevel(SUPPORTED_LEVEL));
  await withStore(async (store) => {
    await store.requireFeatureLevel(SUPPORTED_LEVEL + 1);
    await store.clear();
  });
  await withStore(async (store) => {
    await store.requireFeatureLevel(SUPPORTED_LEVEL + 1);
    await store.requireFeatureLevel(SUPPORTED_LEVEL);
  });
  await assert.rejects(
    withStore((store) => store.load()),
    { code: 'FOREIGN', message: /upgrade fsched/ },
  );
});
