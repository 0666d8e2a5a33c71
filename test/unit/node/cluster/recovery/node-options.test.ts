import assert from 'node:assert/strict';
import { test } from 'node:test';
import { inferOptions, mergeOptions } from '../../../../../node/cluster/recovery/node-options.ts';
import { DEFAULT_ACME_DIRECTORY } from '../../../../../protocols/schema/certificate.ts';
import { NOT_RECORDED } from '../../../../../protocols/schema/restoration.ts';
import { TASK } from '../state/fixtures.ts';

test('the options for visitors come from one node that serves them', () => {
  const master = { functionDomain: 'internal', rateLimit: '5' };
  const plain = { functionUrls: '0.0.0.0:80' };
  const edge = { https: 'accept-terms', functionDomain: 'example.org' };
  assert.deepEqual(mergeOptions([master, plain, edge]), edge);
  assert.deepEqual(mergeOptions([master, plain]), plain);
  assert.deepEqual(mergeOptions([master, {}]), master);
  assert.deepEqual(mergeOptions([]), {});
});

test('the options for work come from all nodes, and the master goes first', () => {
  assert.deepEqual(
    mergeOptions([
      { label: 'a,b', keepRuns: '5' },
      { label: 'b,c', keepRuns: '9', allowNetwork: 'on' },
    ]),
    { label: 'a,b,c', keepRuns: '5', allowNetwork: 'on' },
  );
});

test('a list that is too long, or lacks a part, is marked', () => {
  assert.deepEqual(mergeOptions([{ label: 'a'.repeat(1024) }, { label: 'b'.repeat(1024) }]), {
    label: NOT_RECORDED,
  });
  assert.equal(mergeOptions([{ label: 'a'.repeat(1024) }, { label: 'b'.repeat(1023) }]).label?.length, 2048);
  assert.deepEqual(mergeOptions([{ label: 'a' }, { label: NOT_RECORDED }]), { label: NOT_RECORDED });
});

test('an older backup shows HTTPS by its certificates, and the network by its functions', () => {
  const inferred = (directories: readonly string[], network: boolean, hasRules = false) =>
    inferOptions({
      certificates: { all: () => directories.map((directory, updatedAtMs) => ({ directory, updatedAtMs })) },
      tasks: () => [{ ...TASK, settings: { network } }],
      tenants: { hasNetworkRules: () => hasRules },
    });
  assert.deepEqual(inferred([], false), {});
  assert.deepEqual(inferred([], true, true), {});
  assert.deepEqual(inferred([], true), { allowNetwork: 'on' });
  assert.deepEqual(inferred(['https://ca.test/', DEFAULT_ACME_DIRECTORY], false), { https: 'accept-terms' });
  assert.deepEqual(inferred(['https://ca.test/'], false), {
    https: 'accept-terms',
    acmeDirectory: 'https://ca.test/',
  });
});
