import assert from 'node:assert/strict';
import { chmodSync, readFileSync, statSync } from 'node:fs';
import { test } from 'node:test';
import { stoppedNode } from '../../../cli/local-node.ts';
import { applyOptions, flagsOf, problemsOf } from '../../../cli/restored-options.ts';
import { NOT_RECORDED } from '../../../protocols/schema/restoration.ts';
import { scratch } from '../../support/builders/directories.ts';

test("the service's node is the default, unless it is disabled or another is named", async () => {
  using root = scratch({ 'config.json': '{"dataDir": "node"}', 'broken.json': '{', link: '' });
  const service = { configFile: root.at('config.json'), link: root.at('link') };
  const environment = { XDG_STATE_HOME: root.at('state') };
  const packaged = { dataDir: root.at('node'), serviceFile: service.configFile };
  const other = { dataDir: root.at('other'), serviceFile: null };
  const own = { dataDir: root.at('state/fsched'), serviceFile: null };
  assert.deepEqual(await stoppedNode(undefined, environment, service), packaged);
  assert.deepEqual(await stoppedNode(packaged.dataDir, environment, service), packaged);
  assert.deepEqual(await stoppedNode(other.dataDir, environment, service), other);
  assert.deepEqual(await stoppedNode(undefined, { FSCHED_DATA_DIR: other.dataDir }, service), other);
  assert.deepEqual(await stoppedNode(undefined, environment, { ...service, link: root.at('none') }), own);
  assert.deepEqual(
    await stoppedNode(undefined, environment, { ...service, configFile: root.at('none') }),
    own,
  );
  const broken = { ...service, configFile: root.at('broken.json') };
  assert.deepEqual(await stoppedNode(other.dataDir, environment, broken), other);
  await assert.rejects(stoppedNode(undefined, environment, broken), /broken\.json/);
});

test('options are added to the file, whose own values and mode stay', async () => {
  using root = scratch({ 'config.json': '\ufeff{"dataDir": "node",\r\n "rateLimit": 5, "https": null}' });
  const file = root.at('config.json');
  chmodSync(file, 0o644);
  const options = { https: 'accept-terms', rateLimit: 'none', label: NOT_RECORDED };
  assert.deepEqual(await applyOptions(options, file), {
    added: ['https'],
    kept: ['rateLimit'],
    problems: ['--label was too long to record: set it again'],
  });
  assert.deepEqual(JSON.parse(readFileSync(file, 'utf8')), {
    dataDir: 'node',
    rateLimit: 5,
    https: 'accept-terms',
  });
  assert.equal(statSync(file).mode & 0o777, 0o644);
});

test('the file is unchanged if it has everything, or if the node would refuse the result', async () => {
  const text = '{"functionDomain": "example.net"}';
  using root = scratch({ 'config.json': text });
  const apply = (options: object) => applyOptions(options, root.at('config.json'));
  assert.deepEqual((await apply({ functionDomain: 'example.org' })).problems, []);
  const { added, problems } = await apply({ functionPublicUrl: 'https://example.org' });
  assert.deepEqual(added, []);
  assert.match(problems.join(), /--function-public-url https:\/\/example.org cannot be added/);
  assert.equal(readFileSync(root.at('config.json'), 'utf8'), text);
});

test("the original's addresses and files are problems on another machine", () => {
  const flags = (options: object) => problemsOf(options).map((problem) => problem.split(' ')[0]);
  assert.deepEqual(
    flags({
      httpsListen: '192.0.2.1',
      functionUrls: '[2001:db8::1]:80',
      tlsCert: '/nowhere/c',
      tlsKey: '/nowhere/k',
    }),
    ['--https-listen', '--function-urls', '--tls-cert', '--tls-key'],
  );
  assert.deepEqual(
    flags({
      httpsListen: '127.0.0.9',
      functionUrls: '0.0.0.0:80',
      tlsCert: import.meta.filename,
      label: 'a',
    }),
    [],
  );
});

test('flags are quoted for a shell', () => {
  assert.deepEqual(flagsOf({ tlsCert: '/a b', label: NOT_RECORDED }), ["--tls-cert '/a b'"]);
});
