import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';

test('SIGHUP reloads the configuration, and an invalid configuration changes nothing', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'fsched-reload-'));
  const file = join(folder, 'config.json');
  const write = (entries: unknown): void => writeFileSync(file, JSON.stringify(entries));
  try {
    write({ logLevel: 'info', openFileLimit: 100 });
    await using cluster = await TestCluster.create(['--config', file]);
    const node = await cluster.add();
    await node.upload('files.sh', '#!/bin/sh\nulimit -n\n');
    const limit = async (): Promise<string> => {
      const { json } = await node.post('/submit?wait=300', {
        function_name: 'files',
        parameters: { input_size: 1 },
      });
      return json.result?.stdout ?? JSON.stringify(json);
    };
    const reload = async (expected: string): Promise<void> => {
      const from = node.logs.length;
      process.kill(node.pid, 'SIGHUP');
      await eventually(expected, () => node.logs.slice(from).includes(expected));
    };
    assert.equal(await limit(), '100\n');

    write({ logLevel: 'loud', openFileLimit: 90 });
    await reload('unchanged: \\"logLevel\\" in ');
    assert.equal(await limit(), '100\n');
    assert.doesNotMatch(node.logs, /"level":20/);

    write({ logLevel: 'debug', openFileLimit: 80, voters: 3, compactAfter: 500 });
    await reload('"needRestart":["compactAfter"]');
    assert.match(node.logs, /"changed":{"voters":3,"openFileLimit":80,"logLevel":"debug"}/);
    assert.equal(await limit(), '80\n');
    await eventually('existing module loggers to use the new level', () =>
      /"level":20,.*"room":"rest"/.test(node.logs),
    );
  } finally {
    rmSync(folder, { recursive: true });
  }
});
