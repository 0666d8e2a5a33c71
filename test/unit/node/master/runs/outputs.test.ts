import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readOutput } from '../../../../../node/api/service/run-output.ts';
import { storeOutput } from '../../../../../node/master/runs/outputs.ts';

test('inline program output is stored byte for byte', async () => {
  const none = () => assert.fail('it is small enough for the record');
  const blobStore = { ingest: none, open: none, has: none, put: none };
  for (const [encoding, ...bytes] of [
    ['utf8', 0xef, 0xbb, 0xbf, 0x61, 0, 0x0d],
    ['base64', 0xff, 0x61],
  ] as const) {
    const stored = await storeOutput({ bytes: Uint8Array.from(bytes), truncated: false }, blobStore, none);
    assert.ok(stored.ok && stored.value.kind === 'inline');
    assert.equal(stored.value.encoding, encoding);
    assert.deepEqual([...((await readOutput(stored.value, blobStore, none)) ?? [])], bytes);
  }
});
