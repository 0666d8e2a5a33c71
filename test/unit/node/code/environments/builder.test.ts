import assert from 'node:assert/strict';
import { chmodSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { parse } from 'smol-toml';
import { openBuilder } from '../../../../../node/code/environments/builder.ts';
import {
  type BuildRequest,
  type InstallerSettings,
  SETTINGS_VARIABLE,
} from '../../../../../node/code/environments/job.ts';
import type { Runtime } from '../../../../../protocols/schema/function.ts';
import { directoryWith, type FileContents, writeFiles } from '../../../../support/builders/directories.ts';

async function commandFor(
  t: TestContext,
  runtime: Runtime,
  files: FileContents,
  env = {},
  platform = 'here',
  isProxied = false,
  request: Partial<BuildRequest> = {},
) {
  const HOME = directoryWith(t, {
    'bin/uv': '\x7fELF',
    'bin/mvn': '',
    'lib/node_modules/npm/bin/npm-cli.js': '',
    ...files,
  });
  chmodSync(join(HOME, 'bin/uv'), 0o755);
  symlinkSync('../lib/node_modules/npm/bin/npm-cli.js', join(HOME, 'bin/npm'));
  const runtimes = { [runtime]: { executable: join(HOME, 'bin', runtime), platform: 'here' } };
  const builder = await openBuilder({ searchPath: join(HOME, 'bin'), env: { HOME, ...env }, runtimes });
  const command = builder.command({
    step: { stage: 'resolve', runtime, platform },
    entry: 'app',
    codeDirectory: '/code',
    workDirectory: '/run',
    isProxied,
    ...request,
  });
  if (!command.ok) throw new Error(command.error);
  const settings: InstallerSettings = JSON.parse(command.value.variables[SETTINGS_VARIABLE] ?? '');
  return { HOME, ...command.value, ...settings, uv: parse(settings.files['.config/uv/uv.toml'] ?? '') };
}

describe('a build command', () => {
  test("the builder passes only pip's registry, proxy and CA settings to uv", async (t) => {
    const files = {
      '.pip/pip.conf':
        '[install]\nindex_url: https://u:secret@index.test\ntarget = withheld\n[global]\nindex-url = withheld\ncert = ~/ca.pem\nfind-links =\n  ~/wheels\n  /absent',
      '.npmrc': 'registry=withheld',
      '.netrc': 'withheld',
      'ca.pem': 'certificate',
      'wheels/a.whl': '',
    };
    const env = {
      no_proxy: 'a.test',
      FSCHED_TOKEN: 'withheld',
      UV_PUBLISH_TOKEN: 'withheld',
      PIP_USER: 'withheld',
    };
    const command = await commandFor(t, 'python', files, env);
    const wheels = join(command.HOME, 'wheels');
    assert.deepEqual(
      [command.uv['index-url'], command.uv['find-links']],
      ['https://u:secret@index.test', [wheels]],
    );
    assert.ok(command.readOnly.includes(wheels));
    assert.equal(
      command.files[command.variables.SSL_CERT_FILE?.replace('/run/build/home/', '') ?? ''],
      'certificate',
    );
    assert.equal(command.variables.no_proxy, 'a.test');
    assert.doesNotMatch(JSON.stringify(command), /withheld/);
    assert.doesNotMatch(command.words.join(), /secret/);
  });

  test("the builder prefers uv's index setting to pip's", async (t) => {
    const files = {
      '.config/uv/uv.toml': 'cache-dir = "withheld"\n[[index]]\nurl = "https://uv.test"\ndefault = true',
    };
    const { uv } = await commandFor(t, 'python', files, { PIP_INDEX_URL: 'withheld' });
    assert.match(JSON.stringify(uv.index), /uv\.test/);
    assert.doesNotMatch(JSON.stringify(uv), /withheld/);
  });

  test("the builder merges npm's settings in order of precedence", async (t) => {
    const files = {
      'etc/npmrc': 'registry = global',
      '.npmrc': `prefix=withheld\r\n//a.test/:_authToken=\${TOKEN}\r\n`,
    };
    const command = await commandFor(t, 'node', files, {
      TOKEN: 'secret',
      NPM_CONFIG_REGISTRY: 'variable',
      npm_config_cache: 'withheld',
    });
    assert.ok(
      command.files['.npmrc']?.endsWith(
        'registry=global\n//a.test/:_authToken=secret\nregistry="variable"\n',
      ),
    );
    assert.doesNotMatch(JSON.stringify(command), /withheld|TOKEN/);
  });

  test('the builder uses pip if the uv command is only a shim', async (t) => {
    assert.match((await commandFor(t, 'python', { 'bin/uv': '#!/bin/sh' })).words.join(), /"name":"pip"/);
  });

  test('the builder refuses a build for another platform or with a damaged configuration file', async (t) => {
    await assert.rejects(commandFor(t, 'node', {}, {}, 'there'), /\bthere\b.*node.*\bhere\b/);
    await assert.rejects(commandFor(t, 'python', { '.config/uv/uv.toml': '[' }), /cannot parse .*uv\.toml/);
  });
});

describe('a proxied build', () => {
  const proxied = async (t: TestContext, runtime: Runtime, files: FileContents, env = {}) => {
    const { routes, ...given } = await commandFor(t, runtime, files, env, 'here', true);
    assert.doesNotMatch(JSON.stringify(given), /upstream/);
    const hosts = routes.registries.map((url) => new URL(url).host);
    return { ...given, ...routes.upstream, hosts: hosts.sort() };
  };

  test("a proxied build may reach pip's and uv's indexes, and is not told the operator's proxy", async (t) => {
    const files = {
      '.pip/pip.conf': '[global]\nindex-url = https://u:p@a.test/simple\nproxy = http://pip.upstream',
      '.config/uv/uv.toml': 'https-proxy = "http://uv.upstream"\n[[index]]\nurl = "http://b.test:81"',
    };
    const env = { UV_INDEX: 'own=https://c.test', ALL_PROXY: 'http://all.upstream', no_proxy: 'no.upstream' };
    const { hosts, http, https, noProxy } = await proxied(t, 'python', files, env);
    assert.deepEqual(hosts, ['a.test', 'b.test:81', 'c.test']);
    assert.deepEqual([http, https, noProxy], ['http://pip.upstream', 'http://uv.upstream', 'no.upstream']);
  });

  test("a proxied build may reach npm's registries", async (t) => {
    const npmrc =
      '@s:registry="http://a.test:81/"\n//b.test:82/:_authToken=x\nproxy=http://npm.upstream ; own';
    const { hosts, https } = await proxied(t, 'node', { '.npmrc': npmrc });
    assert.deepEqual([hosts, https], [['a.test:81', 'b.test:82'], 'http://npm.upstream']);
  });

  test("a proxied build may reach Maven's mirrors", async (t) => {
    const xml = `<settings><!-- <url>http://comment.test</url> -->
      <mirrors><mirror><url> http://a.test:81/m2 </url></mirror></mirrors>
      <proxies>
        <proxy><active>false</active><host>off.upstream</host></proxy>
        <proxy><host>maven.upstream</host><username>u</username><password>a&amp;b</password></proxy>
      </proxies></settings>`;
    const { hosts, https, files } = await proxied(t, 'java', { '.m2/settings.xml': xml });
    assert.deepEqual([hosts, https], [['a.test:81'], 'http://u:a%26b@maven.upstream:8080']);
    assert.match(files['.m2/settings.xml'] ?? '', /a\.test:81.*<port>3128</s);
  });
});

describe("the operator's credentials", () => {
  const files = {
    '.pip/pip.conf':
      '[global]\nindex-url = https://u:secret1@pip.test/simple\nclient-cert = ~/pip.pem\nproxy = u:secret2@proxy.test:1',
    'pip.pem': 'secret3',
    '.config/uv/uv.toml': '[[index]]\nurl = "https://u:a@secret4@uv.test/simple"',
    '.npmrc':
      'registry=https://u:secret5@npm.test\n//npm.test/:_authToken=secret6\n//npm.test/:keyfile=~/npm.pem\nkey=secret7',
    'npm.pem': 'secret8',
    '.netrc': 'machine git.test password secret9',
    'client.pem': 'secret10',
    '.m2/settings.xml': `<settings><servers><server><configuration>secret11</configuration></server></servers>
      <proxies><proxy><host>proxy.test</host><password>secret12</password></proxy></proxies>
      <profiles><profile><properties><gpg>secret13</gpg></properties></profile></profiles>
      <mirrors><mirror><url>https://maven.test/all</url></mirror></mirrors></settings>`,
    '.m2/settings-security.xml': 'secret14',
    '.cargo/config.toml':
      '[registry]\ntoken = "secret15"\n[registries.x]\nindex = "sparse+https://cargo.test/"\ntoken = "secret16"',
    '.bundle/config': 'BUNDLE_GEMS__TEST: "u:secret17"\nBUNDLE_MIRROR__ALL: "https://u:secret18@gems.test"',
  };
  const env = {
    NETRC: '~/.netrc',
    SSL_CLIENT_CERT: '~/client.pem',
    BUNDLE_SSL_CLIENT_CERT: '~/client.pem',
    UV_INDEX_X_PASSWORD: 'secret19',
    GOPROXY: 'https://first.test,https://secret20@go.test|direct',
    CARGO_REGISTRIES_X_TOKEN: 'secret21',
    MAVEN_OPTS: '-Xmx1g -Dhttps.proxyPassword="a secret22"',
    ALL_PROXY: 'http://u:secret23@proxy.test',
  };
  const command = {
    text: 'true',
    treeDirectory: '/tree',
    shell: { variables: {}, readOnly: [] },
    variables: {},
  };
  /** Returns all that a build command can read. */
  async function visibleTo(
    t: TestContext,
    request: Partial<BuildRequest>,
    isProxied = false,
  ): Promise<string> {
    const built = await commandFor(t, 'python', files, env, 'here', isProxied, { command, ...request });
    return JSON.stringify([built.words, built.variables, built.files, built.readOnly]);
  }

  test('reach a build that may have them', async (t) => {
    const visible = await visibleTo(t, {});
    assert.equal(new Set(visible.match(/secret\d+/g)).size, 23);
    assert.doesNotMatch(visible, /--share-with/);
  });

  test("reach no other tenant's build, which still learns of the registries", async (t) => {
    for (const isProxied of [false, true]) {
      const visible = await visibleTo(t, { withheldFrom: 'acme' }, isProxied);
      assert.deepEqual(visible.match(/secret\d+/g), null);
      for (const host of ['pip', 'uv', 'npm', 'maven', 'cargo', 'gems', 'first', 'go'])
        assert.ok(visible.includes(`https://${host}.test`), host);
      assert.match(visible, /-Xmx1g/);
      assert.match(visible, /--share-with acme/);
    }
  });

  test('are not mentioned if there are none', async (t) => {
    const { words } = await commandFor(t, 'node', {}, {}, 'here', true, { withheldFrom: 'acme' });
    assert.doesNotMatch(words.join(), /--share-with/);
  });
});

test('a build sees the GCC that a script starts, but never a home directory or its settings', async (t) => {
  for (const [prefix, expected] of [
    ['opt/gcc', ['opt/gcc']],
    ['.local', ['.local/bin', '.local/lib']],
    ['.', ['bin', 'lib']],
  ] as const) {
    const HOME = directoryWith(t, { [`${prefix}/bin/gcc`]: '', [`${prefix}/lib/gcc/a`]: '', 'path/uv': '' });
    writeFiles(HOME, { 'path/cc': `#!/bin/sh\necho ${HOME}/${prefix}/bin/../lib/gcc/x/16/libgcc.a` }, 0o755);
    const runtimes = { python: { executable: '/usr/bin/python3', platform: 'here' } };
    const builder = await openBuilder({ searchPath: join(HOME, 'path'), env: { HOME }, runtimes });
    const step = { stage: 'resolve', runtime: 'python', platform: 'here' } as const;
    const command = builder.command({ step, entry: 'app', codeDirectory: '/code', workDirectory: '/run' });
    assert.ok(command.ok);
    assert.deepEqual(
      command.value.readOnly.filter((path) => path.startsWith(HOME)),
      expected.map((path) => join(HOME, path)),
    );
  }
});
