/** Images of Debian's web servers, with their stock configuration, on three nodes. This downloads Debian packages. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { TestCluster } from '../support/daemon-process.ts';
import { debianRoot, NO_MMDEBSTRAP } from '../support/debian-root.ts';
import { eventually } from '../support/eventually.ts';
import { FunctionUser } from '../support/function-user.ts';
import { requestUrl } from '../support/lambda/url-request.ts';
import { executable, link, type Members, MockRegistry } from '../support/oci-images.ts';

const ENTRYPOINT = `#!/bin/sh
set -e
chown -R www-data:www-data /var/lib/nginx /var/www
exec gosu www-data "$@"
`;
const COUNTER = '<?php session_start(); echo $_SESSION["visits"] = ($_SESSION["visits"] ?? 0) + 1;';

test("Debian's web servers run from images", { skip: NO_MMDEBSTRAP }, async (t) => {
  const debian = await readFile(await debianRoot('nginx', 'apache2', 'libapache2-mod-php', 'gosu'));
  using registry = await MockRegistry.start();
  const flags = ['--allow-registry', registry.host, '--function-urls', '127.0.0.1:0'];
  await using cluster = await TestCluster.of(3, flags);
  using user = new FunctionUser(cluster.first);

  /** Deploys an image with one instance, and returns its URL at each node. */
  async function deploy(name: string, files: Members, start: object): Promise<string[]> {
    const image = await registry.image([debian, files], {
      config: { ExposedPorts: { '80/tcp': {} }, ...start },
      compress: (tar) => gzipSync(tar, { level: 1 }),
    });
    const settings = ['--name', name, '--url', 'public', '--max-instances', '1'];
    const { function_url: url } = await user.json(
      'deploy',
      '--image',
      registry.tag(name, image),
      ...settings,
    );
    return cluster.nodes.map(({ functionUrls = '' }) => url.replace(/:\d+/, /:\d+/.exec(functionUrls)?.[0]));
  }

  await t.test(
    'nginx starts through an entrypoint that drops privileges, and logs its requests',
    async () => {
      const files = {
        'entrypoint.sh': executable(ENTRYPOINT),
        'var/www/html/page.txt': 'a page',
        'var/log/nginx/access.log': link('/dev/stdout'),
      };
      const start = { Entrypoint: ['/entrypoint.sh'], Cmd: ['nginx', '-g', 'daemon off;'] };
      for (const url of await deploy('nginx', files, start)) {
        assert.equal(String((await requestUrl(`${url}/page.txt`)).bytes), 'a page');
        assert.equal((await requestUrl(`${url}/missing`)).status, 404);
      }
      await eventually('the access log', async () =>
        (await user.ok('logs', '--function', 'nginx')).includes('GET /page.txt'),
      );
    },
  );

  await t.test('a PHP session under Apache survives from one request to the next', async () => {
    const start = { Cmd: ['apache2ctl', '-D', 'FOREGROUND'] };
    const urls = await deploy('apache', { 'var/www/html/count.php': COUNTER }, start);
    const visit = (url: string | undefined, headers = {}) => requestUrl(`${url}/count.php`, headers);
    const first = await visit(urls[0]);
    const cookie = first.headers['set-cookie']?.[0]?.split(';')[0];
    const visits = [first];
    for (const url of urls) visits.push(await visit(url, { cookie }));
    visits.push(await visit(urls[0]));
    assert.deepEqual(
      visits.map(({ bytes }) => String(bytes)),
      ['1', '2', '3', '4', '1'],
    );
  });
});
