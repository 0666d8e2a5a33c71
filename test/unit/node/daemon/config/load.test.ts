import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { defaultsOf, type NodeConfig } from '../../../../../node/daemon/config/config.ts';
import {
  ConfigError,
  type ConfigErrorCode,
  type ConfigSources,
  examineConfig,
  loadConfig,
  unknownVariables,
} from '../../../../../node/daemon/config/load.ts';
import { NODE_OPTIONS } from '../../../../../node/daemon/config/options.ts';
import { sharedDirectory } from '../../../../support/builders/directories.ts';

const host = { name: 'host', homeDirectory: '/home/me', memoryBytes: 10 * 2 ** 30 };
const DEFAULTS = defaultsOf({}, host);

const folder = sharedDirectory();

const load = (sources: Partial<ConfigSources>): Promise<NodeConfig> =>
  loadConfig({ flags: {}, environment: {}, workingDirectory: folder, host, ...sources });

async function write(entries: unknown): Promise<string> {
  const path = join(folder, 'fsched.json');
  await writeFile(path, typeof entries === 'string' ? entries : JSON.stringify(entries));
  return path;
}

const refuses = (sources: Partial<ConfigSources>, code: ConfigErrorCode, message: RegExp): Promise<void> =>
  assert.rejects(load(sources), (error) => {
    assert.ok(error instanceof ConfigError);
    assert.equal(error.code, code);
    assert.match(error.message, message);
    return true;
  });

describe('loadConfig', () => {
  test('loadConfig returns the defaults when no option is set', async () => {
    const config = await load({ environment: { XDG_STATE_HOME: '/state' } });
    assert.deepEqual(config, { ...DEFAULTS, dataDir: '/state/fsched' });
    assert.deepEqual([config.name, config.memoryLimit], ['host', 8 * 2 ** 30]);
  });

  test('REST beyond loopback needs TLS, a proxy on another machine, or consent', async () => {
    for (const rest of ['0.0.0.0:8200', '[::]:8200', '10.0.0.1:8200', 'node.test:8200'])
      await refuses({ flags: { rest } }, 'CONFLICT', /--allow-plain-http/);
    const rest = '0.0.0.0:8200';
    for (const flags of [{ trustedProxy: ['127.0.0.0/8', '::1'] }, { https: 'accept-terms' }])
      await refuses({ flags: { rest, ...flags } }, 'CONFLICT', /--allow-plain-http/);
    for (const flags of [
      { tlsCert: 'cert.pem', tlsKey: 'key.pem' },
      { trustedProxy: ['10.0.1.0/24'] },
      { allowPlainHttp: 'on' },
    ])
      assert.equal((await load({ flags: { rest, ...flags } })).rest.host, '0.0.0.0');
  });

  test('loadConfig ignores an XDG_STATE_HOME that is not absolute', async () => {
    const config = await load({ environment: { XDG_STATE_HOME: 'state' } });
    assert.equal(config.dataDir, '/home/me/.local/state/fsched');
  });

  test('loadConfig applies the precedence flags, then environment, then file, then defaults', async () => {
    const config = await write({ name: 'file', voters: 3, queueLimit: 7, rest: '127.0.0.1:1' });
    const environment = { FSCHED_NAME: 'environment', FSCHED_VOTERS: '7', FSCHED_CONFIG: config };
    const loaded = await load({ flags: { name: 'flag' }, environment });
    assert.equal(loaded.name, 'flag');
    assert.equal(loaded.voters, 7);
    assert.equal(loaded.queueLimit, 7);
    assert.deepEqual(loaded.rest, { host: '127.0.0.1', port: 1 });
    assert.equal(loaded.heartbeatMs, DEFAULTS.heartbeatMs);
  });

  test('loadConfig reads every option from a flag, an environment variable and the file', async () => {
    const values: Readonly<Record<keyof NodeConfig, string>> = {
      name: 'n',
      dataDir: '/d',
      listen: '[::1]:0 127.0.0.1:0',
      announce: 'node.example:9,[2001:db8::1]',
      rest: '[::1]:0',
      functionUrls: '127.0.0.1:8400',
      functionDomain: 'Fn.Example',
      functionPublicUrl: 'https://Fn.Example:443/',
      join: 'a:1,/ip4/127.0.0.1/tcp/2,dns:a.example:7,mdns',
      mdns: 'on',
      allowDial: '127.0.0.0/8 fe80::/10',
      allowRegistry: 'a.example [::1]:5000',
      label: 'gpu=a100 ssd',
      tokenFile: '/t',
      foundingTokenTtl: '1h',
      apiTokenFile: '/a',
      tlsCert: '/c',
      tlsKey: '/k',
      https: 'accept-terms',
      httpsListen: '[::1]',
      acmeDirectory: 'https://ca.example/dir',
      apiDomain: 'API.example.com',
      allowedHost: 'a.example,b.example',
      trustedProxy: '10.0.0.0/24,2001:db8::1',
      allowPlainHttp: 'on',
      rateLimit: 'none',
      gateways: '0',
      llc: 'emulated',
      llcGeometry: '12x1MiB',
      poolBandwidth: '30%',
      runBandwidth: 'on',
      memoryBandwidth: '100G',
      cacheTimeSharing: 'off',
      observe: 'off',
      backgroundProfiling: 'idle',
      voters: '1',
      replaceVoterAfter: '2m',
      serveStaleFor: '1h',
      trustTokensFor: 'none',
      maxUploadBytes: '1k',
      queueLimit: '5',
      keepRuns: '50',
      keepRunsFor: '30d',
      keepRunsBytes: '2GiB',
      keepLogsFor: '2d',
      keepLogsBytes: '1GiB',
      otlpLogsEndpoint: 'http://127.0.0.1:4319',
      runsInMemory: '20',
      timeLimitMs: '5m',
      drainTimeout: '45s',
      outputLimitBytes: '2KiB',
      runAs: 'nobody',
      runUids: '70000-70099',
      sandbox: 'on',
      sandboxNetwork: 'on',
      allowNetwork: 'on',
      shareWith: 'acme.web,*',
      builds: 'off',
      buildNetwork: 'host',
      buildTimeLimitMs: '90s',
      maxFileBytes: '2GiB',
      bundleCacheBytes: '3GiB',
      blobStore: 's3://files/a/b/',
      blobStoreEndpoint: 'http://127.0.0.1:9000',
      blobStoreRegion: 'eu-west-1',
      blobCacheBytes: '4GiB',
      memoryLimit: '64MiB',
      cpuLimit: '1.5',
      processLimit: 'none',
      openFileLimit: '99',
      diskLimit: '2GiB',
      fileLimit: '1000',
      diskReserve: '10%',
      workDir: '/w',
      heartbeatMs: '50ms',
      electionTimeoutMs: '1s',
      compactAfter: '500',
      logLevel: 'debug',
      logFormat: 'json',
      proxyTimeout: '90s',
      otlpEndpoint: 'http://127.0.0.1:4318',
    };
    const expected: NodeConfig = {
      name: 'n',
      dataDir: '/d',
      listen: ['/ip6/::1/tcp/0', '/ip4/127.0.0.1/tcp/0'],
      announce: ['/dns/node.example/tcp/9', '/ip6/2001:db8::1/tcp/8300'],
      rest: { host: '::1', port: 0 },
      functionUrls: { host: '127.0.0.1', port: 8400 },
      functionDomain: 'fn.example',
      functionPublicUrl: 'https://fn.example',
      join: ['a:1', '/ip4/127.0.0.1/tcp/2', 'dns:a.example:7', 'mdns'],
      mdns: true,
      allowDial: ['127.0.0.0/8', 'fe80::/10'],
      allowRegistry: ['a.example', '[::1]:5000'],
      label: ['gpu=a100', 'ssd'],
      tokenFile: '/t',
      foundingTokenTtl: 3_600_000,
      apiTokenFile: '/a',
      tlsCert: '/c',
      tlsKey: '/k',
      https: true,
      httpsListen: '::1',
      acmeDirectory: 'https://ca.example/dir',
      apiDomain: 'api.example.com',
      allowedHost: ['a.example', 'b.example'],
      trustedProxy: ['10.0.0.0/24', '2001:db8::1'],
      allowPlainHttp: true,
      rateLimit: null,
      gateways: 0,
      llc: 'emulated',
      llcGeometry: { ways: 12, wayBytes: 1048576 },
      poolBandwidth: 30,
      runBandwidth: true,
      memoryBandwidth: 100 * 2 ** 30,
      cacheTimeSharing: false,
      observe: false,
      backgroundProfiling: 'idle',
      voters: 1,
      replaceVoterAfter: 120_000,
      serveStaleFor: 3_600_000,
      trustTokensFor: null,
      maxUploadBytes: 1024,
      queueLimit: 5,
      keepRuns: 50,
      keepRunsBytes: 2 * 1024 ** 3,
      keepLogsFor: 2 * 86_400_000,
      keepLogsBytes: 1024 ** 3,
      otlpLogsEndpoint: 'http://127.0.0.1:4319',
      runsInMemory: 20,
      keepRunsFor: 30 * 86_400_000,
      timeLimitMs: 300_000,
      drainTimeout: 45_000,
      outputLimitBytes: 2048,
      runAs: 'nobody',
      runUids: { first: 70_000, last: 70_099 },
      sandbox: 'on',
      sandboxNetwork: true,
      allowNetwork: true,
      shareWith: ['acme.web', '*'],
      builds: false,
      buildNetwork: 'host',
      buildTimeLimitMs: 90_000,
      maxFileBytes: 2 * 1024 ** 3,
      bundleCacheBytes: 3 * 1024 ** 3,
      blobStore: 's3://files/a/b',
      blobStoreEndpoint: 'http://127.0.0.1:9000',
      blobStoreRegion: 'eu-west-1',
      blobCacheBytes: 4 * 1024 ** 3,
      memoryLimit: 64 * 1024 ** 2,
      cpuLimit: 1.5,
      processLimit: null,
      openFileLimit: 99,
      diskLimit: 2 * 1024 ** 3,
      fileLimit: 1000,
      diskReserve: { share: 0.1, bytes: 64 * 1024 ** 2 },
      workDir: '/w',
      heartbeatMs: 50,
      electionTimeoutMs: 1000,
      compactAfter: 500,
      logLevel: 'debug',
      logFormat: 'json',
      proxyTimeout: 90_000,
      otlpEndpoint: 'http://127.0.0.1:4318',
    };
    const environment = Object.fromEntries(NODE_OPTIONS.map(({ key, variable }) => [variable, values[key]]));
    assert.deepEqual(await load({ flags: values }), expected, 'flags');
    assert.deepEqual(await load({ environment }), expected, 'environment');
    assert.deepEqual(await load({ flags: { config: await write(values) } }), expected, 'file');
  });

  test('the names of flags and environment variables are derived from the option keys', () => {
    const option = NODE_OPTIONS.find(({ key }) => key === 'apiTokenFile');
    assert.equal(option?.flag, '--api-token-file');
    assert.equal(option?.variable, 'FSCHED_API_TOKEN_FILE');
    assert.equal(NODE_OPTIONS.length, Object.keys(DEFAULTS).length);
  });

  test('each option default is formatted as a user would write it', () => {
    const shownDefaults = Object.fromEntries(NODE_OPTIONS.map((option) => [option.key, option.default]));
    assert.deepEqual(
      [
        shownDefaults.rest,
        shownDefaults.maxUploadBytes,
        shownDefaults.outputLimitBytes,
        shownDefaults.timeLimitMs,
        shownDefaults.heartbeatMs,
      ],
      ['127.0.0.1:8200', '256MiB', '1MiB', '60s', '100ms'],
    );
    assert.deepEqual(
      [shownDefaults.join, shownDefaults.apiTokenFile, shownDefaults.cpuLimit, shownDefaults.voters],
      [null, 'DATA-DIR/api-token', 'none', '5'],
    );
  });

  test('loadConfig returns a deeply frozen configuration', async () => {
    const config = await load({ flags: { join: ['a:1'], llcGeometry: '4x1MiB' } });
    for (const part of [config, config.rest, config.join, config.llcGeometry])
      assert.ok(Object.isFrozen(part));
  });

  test("loadConfig resolves a relative path in a configuration file against that file's directory", async () => {
    const config = await write({ tokenFile: 'token', dataDir: '/absolute' });
    const loaded = await load({ flags: { config }, workingDirectory: '/elsewhere' });
    assert.equal(loaded.tokenFile, join(folder, 'token'));
    assert.equal(loaded.dataDir, '/absolute');
    assert.equal((await load({ flags: { dataDir: 'data' } })).dataDir, join(folder, 'data'));
  });

  test('loadConfig accepts JSON numbers and lists in the file', async () => {
    const config = await write({ join: ['a:1', 'b'], timeLimitMs: 5000, voters: 3 });
    const loaded = await load({ flags: { config } });
    assert.deepEqual(loaded.join, ['a:1', 'b']);
    assert.equal(loaded.timeLimitMs, 5000);
  });

  test('loadConfig accepts memory percentages, on/off switches, and "none" for no limit', async () => {
    assert.equal((await load({ flags: { memoryLimit: '50%' } })).memoryLimit, 5 * 2 ** 30);
    assert.equal((await load({ flags: { memoryLimit: 'none' } })).memoryLimit, null);
    const config = await write({ sandboxNetwork: true, cpuLimit: 2, processLimit: 7 });
    const loaded = await load({ flags: { config } });
    assert.deepEqual([loaded.sandboxNetwork, loaded.cpuLimit, loaded.processLimit], [true, 2, 7]);
    assert.equal((await load({ flags: { config, sandboxNetwork: 'off' } })).sandboxNetwork, false);
  });

  test('loadConfig treats an empty environment variable as unset', async () => {
    assert.equal((await load({ environment: { FSCHED_VOTERS: '' } })).voters, DEFAULTS.voters);
  });
});

describe('invalid configurations', () => {
  test('loadConfig rejects an unknown key and suggests the closest valid key', async () => {
    await refuses(
      { flags: { config: await write({ data_dir: 'x' }) } },
      'UNKNOWN_KEY',
      /"data_dir"; did you mean "dataDir"/,
    );
    await refuses({ flags: { config: await write({ voter: 3 }) } }, 'UNKNOWN_KEY', /did you mean "voters"/);
  });

  test('loadConfig rejects a file that is missing, is not JSON, or is not an object', async () => {
    await refuses({ flags: { config: 'missing.json' } }, 'FILE_UNREADABLE', /missing\.json/);
    await refuses({ flags: { config: await write('{') } }, 'FILE_NOT_JSON', /not valid JSON/);
    await refuses({ flags: { config: await write([1]) } }, 'FILE_NOT_JSON', /JSON object/);
  });

  const bad: readonly (readonly [keyof NodeConfig, string, RegExp])[] = [
    ['rest', '127.0.0.1', /--rest: write HOST:PORT/],
    ['trustedProxy', 'proxy.example', /--trusted-proxy: .*"proxy.example"/],
    ['trustedProxy', '10.0.0.1,10.0.0.0/33', /"10.0.0.0\/33"/],
    ['trustedProxy', '0.0.0.0/0', /"0.0.0.0\/0"/],
    ['memoryLimit', '120%', /at most 100%.*\bnone\b/],
    ['memoryLimit', '1k', /size in bytes.*\bnone\b/],
    ['cpuLimit', '-1', /a number, from 0\.01/],
    ['sandboxNetwork', 'maybe', /on or off/],
    ['shareWith', 'Acme', /a tenant/],
    ['shareWith', Array.from({ length: 33 }, (_, index) => `t${index}`).join(), /at most 32/],
    ['openFileLimit', '3', /from 16/],
    ['rest', '127.0.0.1:99999', /port from 0 to 65535/],
    ['rest', '::1:8200', /HOST:PORT such as .*\[::1\]/],
    ['rest', '300.1.1.1:80', /write HOST:PORT/],
    ['listen', '/ip4/127.0.0.1/udp/1', /TCP multiaddr/],
    ['listen', '/ip4/127.0.0.300/tcp/1', /TCP multiaddr/],
    ['listen', 'example.org:8300', /IP address of this machine/],
    ['listen', 'nonsense', /multiaddr such as/],
    ['join', 'a b:x', /--join: write HOST, HOST:PORT, .* not "b:x"$/],
    ['join', 'a:0', /write HOST, HOST:PORT/],
    ['join', '/ip4/127.0.0.1/udp/1', /a TCP multiaddr/],
    ['voters', '4', /1, 3, 5 or 7/],
    ['voters', '9', /1, 3, 5 or 7/],
    ['llc', 'magic', /one of auto, resctrl/],
    ['llcGeometry', '0x1MiB', /not a cache geometry/],
    ['llcGeometry', 'wide', /not a cache geometry/],
    ['maxUploadBytes', '-1', /a size in bytes/],
    ['maxUploadBytes', '1 parsec', /a size in bytes/],
    ['timeLimitMs', '0', /duration/],
    ['timeLimitMs', 'soon', /duration/],
    ['queueLimit', '1.7e9', /whole number/],
    ['name', 'a\nb', /no control characters/],
    ['logLevel', 'loud', /one of silent/],
  ];
  for (const [key, value, message] of bad) {
    test(`loadConfig rejects ${JSON.stringify(value)} for the option ${key}`, () =>
      refuses({ flags: { [key]: value } }, 'BAD_VALUE', message));
  }

  test('loadConfig takes only the origin of the function domain as its public URL', async () => {
    for (const functionPublicUrl of [
      'localhost',
      'ftp://localhost',
      'https://localhost/a',
      'https://*.localhost',
    ])
      await refuses({ flags: { functionPublicUrl } }, 'BAD_VALUE', /expected a URL/);
    await refuses({ flags: { functionPublicUrl: 'https://a.test' } }, 'CONFLICT', /--function-domain a.test/);
  });

  test('loadConfig rejects an election timeout so short that one lost heartbeat would cause an election', () =>
    refuses({ flags: { heartbeatMs: '300' } }, 'CONFLICT', /three heartbeat.*\(900 ms\)/));
});

describe('examineConfig', () => {
  const examine = async (entries: unknown) => {
    const flags = { config: await write(entries) };
    return examineConfig({ flags, environment: { FSCHED_NAME: 'a\nb' }, workingDirectory: folder, host });
  };

  test('examineConfig reports all errors together, with at most one error for each option', async () => {
    const { faults } = await examine({
      voter: 3,
      queueLimit: 0,
      tlsCert: 7,
      heartbeatMs: 500,
      logLevel: 'info',
    });
    assert.deepEqual(
      faults.map(({ code, keys }) => [code, ...keys]),
      [
        ['UNKNOWN_KEY', 'voter'],
        ['BAD_VALUE', 'name'],
        ['BAD_VALUE', 'tlsCert'],
        ['BAD_VALUE', 'queueLimit'],
        ['CONFLICT', 'electionTimeoutMs', 'heartbeatMs'],
      ],
    );
  });

  test('examineConfig still checks flags and variables when the file is not valid JSON', async () => {
    const { faults, config } = await examine('{');
    assert.deepEqual([faults.map(({ code }) => code), config.name], [['FILE_NOT_JSON', 'BAD_VALUE'], 'host']);
  });

  test('a starting node reports the first configuration error and how many more there are', () =>
    refuses(
      { flags: { voters: '4', llc: 'magic' } },
      'BAD_VALUE',
      /^--llc: .* \(and 1 more: .*config check/,
    ));
});

test('an unknown FSCHED_ variable is reported with the closest valid name', () => {
  const environment = {
    FSCHED_DATADIR: '/x',
    FSCHED_DATA_DIR: '/x',
    FSCHED_RESTS: '',
    FSCHED_RUN_ID: 'of the run that starts this node',
    FSCHED_CONFIG: 'f',
    HOME: '/root',
  };
  assert.deepEqual(unknownVariables(environment), [
    { variable: 'FSCHED_DATADIR', meant: 'FSCHED_DATA_DIR' },
    { variable: 'FSCHED_RESTS', meant: 'FSCHED_REST' },
  ]);
});

test('--https needs the consent to the terms, and the options that belong to it need --https', async () => {
  for (const https of ['on', 'true', 'me@example.com'])
    await refuses({ flags: { https } }, 'BAD_VALUE', /"accept-terms" to accept the terms/);
  const parts = { httpsListen: '::1', acmeDirectory: 'https://ca.example/', apiDomain: 'api.example.com' };
  for (const [key, value] of Object.entries(parts))
    await refuses({ flags: { [key]: value } }, 'CONFLICT', /requires --https accept-terms/);
  const https = 'accept-terms';
  await refuses({ flags: { https, acmeDirectory: 'http://ca.example/' } }, 'BAD_VALUE', /HTTPS URL/);
  await refuses({ flags: { https, httpsListen: '10.0.0.1:443' } }, 'BAD_VALUE', /without a port/);
  const nested = { https, apiDomain: 'api.example.com', functionDomain: 'example.com' };
  await refuses({ flags: nested }, 'CONFLICT', /below --function-domain/);
});

test('--https serves function URLs to everyone only under a public domain', async () => {
  const local = await load({ flags: { https: 'accept-terms' } });
  assert.deepEqual(local.functionUrls, { host: '127.0.0.1', port: 8400 });
  assert.equal(local.functionPublicUrl, null);
  const flags = { https: 'accept-terms', functionDomain: 'apps.example', functionUrls: '127.0.0.1:1' };
  assert.partialDeepStrictEqual(await load({ flags }), {
    functionUrls: { port: 1 },
    functionPublicUrl: 'https://apps.example',
  });
  assert.equal((await load({ flags: { https: 'off' } })).functionUrls, null);
});
