import assert from 'node:assert/strict';
import { test } from 'node:test';
import { examineConfig } from '../../../../../node/daemon/config/load.ts';
import { recordedOptionsOf } from '../../../../../node/daemon/config/recorded.ts';
import { isValid } from '../../../../../protocols/schema/check.ts';
import {
  NOT_RECORDED,
  NodeOptions,
  RECORDED_OPTIONS,
  type RecordedOption,
} from '../../../../../protocols/schema/restoration.ts';

const host = { name: 'host', homeDirectory: '/home/user', memoryBytes: 2 ** 32 };

async function load(flags: Record<string, string>) {
  const { config, faults, warnings } = await examineConfig({
    flags,
    environment: {},
    workingDirectory: '/etc',
    host,
  });
  assert.deepEqual([...faults, ...warnings], []);
  return config;
}

const GIVEN: Record<RecordedOption, string> = {
  https: 'accept-terms',
  httpsListen: '[::1]',
  acmeDirectory: 'https://ca.test/dir',
  apiDomain: 'api.example.net',
  functionUrls: '[::]:8080',
  functionDomain: 'example.org',
  functionPublicUrl: 'https://example.org:8443',
  tlsCert: 'my cert.pem',
  tlsKey: 'key.pem',
  allowedHost: 'a.example b.example',
  trustedProxy: '10.0.0.0/24,::1',
  proxyTimeout: '90500ms',
  rateLimit: 'none',
  allowDial: '10.0.4.0/24',
  allowRegistry: 'registry.internal:5000',
  label: 'gpu=a100,ssd',
  allowNetwork: 'on',
  sandboxNetwork: 'on',
  timeLimitMs: '10m',
  diskLimit: '1500MB',
  fileLimit: '100000',
  processLimit: 'none',
  openFileLimit: '4096',
  keepRuns: '1000000',
  keepRunsFor: '400d',
  keepRunsBytes: '1TiB',
};

test('the recorded options give the same configuration again', async () => {
  const config = await load(GIVEN);
  const recorded = recordedOptionsOf(config);
  assert.deepEqual(Object.keys(recorded), RECORDED_OPTIONS);
  assert.deepEqual(await load(recorded), config);
});

test("defaults, implied values and a machine's own options are not recorded", async () => {
  assert.deepEqual(recordedOptionsOf(await load({ name: 'a', rest: '127.0.0.1:1', rateLimit: '200' })), {});
  const https = { https: 'accept-terms', functionDomain: 'example.org' };
  assert.deepEqual(recordedOptionsOf(await load(https)), https);
});

test('a value of any length fits a status', async () => {
  const proxies = Array.from({ length: 250 }, (_, at) => `10.0.${at}.0/24`).join();
  const recorded = recordedOptionsOf(await load({ trustedProxy: proxies }));
  assert.deepEqual(recorded, { trustedProxy: NOT_RECORDED });
  assert.ok(isValid(NodeOptions, recorded));
});
