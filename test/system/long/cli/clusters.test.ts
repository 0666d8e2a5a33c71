import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { knownCluster } from '../../../../cli/clusters.ts';
import { sharedDirectory } from '../../../support/builders/directories.ts';

const home = sharedDirectory();
const environment = { XDG_CONFIG_HOME: home };
const folder = join(home, 'fsched');
const write = (text: string): void => writeFileSync(join(folder, 'clusters.json'), text);

test("a cluster's name resolves to its address, token file, CA file and tenant", () => {
  assert.equal(knownCluster('prod', environment), null);
  mkdirSync(folder);
  const prod = {
    api: 'https://10.0.0.1:8200',
    apiTokenFile: 'prod-token',
    caFile: '/etc/ca.pem',
    tenant: 'acme',
  };
  write(JSON.stringify({ prod }));
  assert.deepEqual(knownCluster('prod', environment), { ...prod, apiTokenFile: join(folder, 'prod-token') });
  for (const other of ['localhost', 'constructor', 'http://prod', 'prod:8200', '127.0.0.1'])
    assert.equal(knownCluster(other, environment), null, other);
});

test('an invalid clusters.json gives an error that names the file', () => {
  for (const entry of [{}, { api: 1 }, { api: 'http://x', token: 'secret' }, 'http://x', null]) {
    write(JSON.stringify({ prod: entry }));
    assert.throws(() => knownCluster('prod', environment), /clusters\.json: .*\bprod\b.*apiTokenFile/);
  }
  write('{');
  assert.throws(() => knownCluster('prod', environment), /clusters\.json cannot be read/);
});
