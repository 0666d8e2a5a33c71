import assert from 'node:assert/strict';
import { existsSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { mock, test } from 'node:test';
import { parseResolverSettings } from '../../../../../node/base/net/resolv-conf.ts';
import { ResolverFiles } from '../../../../../node/worker/firewall/resolver-files.ts';
import { scratch } from '../../../../support/builders/directories.ts';
import { eventually } from '../../../../support/eventually.ts';
import { silentLogger as logger } from '../../../../support/silent-logger.ts';

test('the servers are the valid nameserver lines, or else the local machine, and the last search list counts', () => {
  const lines = [
    '# nameserver 10.0.0.9',
    'nameserver 10.0.0.1#first',
    ' nameserver\tfe80::1%eth0 ; second',
    'nameserver dns.internal',
    'domain old.test',
    'search Corp.test. lan . # two',
    'options ndots:1 timeout:99',
    'options ndots:3 attempts:0 # ndots:4',
  ];
  assert.deepEqual(parseResolverSettings(lines.join('\n')), {
    servers: ['10.0.0.1', 'fe80::1%eth0'],
    searchDomains: ['corp.test', 'lan'],
    ndots: 3,
    timeoutMs: 30_000,
    attempts: 1,
  });
  assert.deepEqual(parseResolverSettings(''), {
    servers: ['127.0.0.1'],
    searchDomains: [],
    ndots: 1,
    timeoutMs: 5000,
    attempts: 2,
  });
});

test('the copies follow a replaced file in place, and go with the node', async () => {
  const first = 'nameserver 10.0.0.1\nsearch a.long.domain.test\nnameserver 10.0.0.2\noptions ndots:2';
  using root = scratch({ source: first });
  const onChange = mock.fn();
  const options = { directory: root.at('copies'), source: root.at('source'), intervalMs: 5 };
  {
    await using files = new ResolverFiles(options, { onChange, logger });
    const [host, confined] = await Promise.all([files.pathOf(false), files.pathOf(true)]);
    const { ino, mode } = statSync(confined);
    assert.equal(mode & 0o777, 0o644);
    assert.equal(readFileSync(host, 'utf8'), first);
    assert.equal(
      readFileSync(confined, 'utf8'),
      'nameserver 127.53.0.53\nnameserver 127.53.0.54\nsearch a.long.domain.test\noptions ndots:2',
    );
    writeFileSync(root.at('new'), 'nameserver 10.0.0.3\n');
    renameSync(root.at('new'), options.source);
    await eventually('the new copy', () => readFileSync(confined, 'utf8') === 'nameserver 127.53.0.53\n');
    assert.equal(statSync(confined).ino, ino);
    assert.equal(readFileSync(host, 'utf8'), 'nameserver 10.0.0.3\n');
    assert.deepEqual(files.settings.servers, ['10.0.0.3']);
    assert.ok(onChange.mock.callCount() > 0);
  }
  assert.equal(existsSync(options.directory), false);
});
