/** Compares a function URL with nginx, each in front of the same web server. They differ only as known.ts lists. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { startNginx, WITHOUT_NGINX } from '../../support/nginx.ts';
import { ownPort } from '../../support/own-port.ts';
import { urlAt } from '../../support/streaming/client.ts';
import { AS_SERVER, deployScript } from './data-plane.ts';
import { CASES } from './nginx-differences/cases.ts';
import { KNOWN } from './nginx-differences/known.ts';
import { observe } from './nginx-differences/observe.ts';

/** Makes nginx a streaming HTTP/1.1 proxy that serves clients which half-close. */
const DIRECTIVES = `proxy_http_version 1.1; proxy_set_header Host $http_host; proxy_buffering off;
  proxy_request_buffering off; client_max_body_size 0; gzip off; proxy_ignore_client_abort on;`;
const REPLIES = Object.fromEntries(
  Object.entries(CASES).map(([name, { reply }]) => [encodeURIComponent(name), reply]),
);
const SERVER = `const REPLIES = ${JSON.stringify(REPLIES)};
${readFileSync(new URL('nginx-differences/server.cjs', import.meta.url), 'utf8')}`;

const portOf = (url: string): number => Number(new URL(url).port);

test('a web server behind fsched and behind nginx', { skip: WITHOUT_NGINX }, async (t) => {
  await using cluster = await TestCluster.of(1, ['--function-urls', '127.0.0.1:0']);
  await deployScript(cluster.first, 'raw', SERVER, AS_SERVER);
  const port = await ownPort();
  const server = spawn(process.execPath, ['-'], {
    env: { PORT: String(port) },
    stdio: ['pipe', 'inherit', 'inherit', 'ipc'],
  });
  t.after(() => server.kill());
  server.stdin?.end(SERVER);
  await once(server, 'message');
  await using nginx = await startNginx(`http://127.0.0.1:${port}`, DIRECTIVES);
  const version = (await fetch(`${nginx.url}/nginx-ready`)).headers.get('server');
  const isRecorded = version?.startsWith('nginx/1.22.');

  for (const [name, given] of Object.entries(CASES))
    await t.test(name, async () => {
      const through = (url: string): Promise<string> => observe(portOf(url), encodeURIComponent(name), given);
      const seen = { fsched: await through(urlAt(cluster.first, 'raw')), nginx: await through(nginx.url) };
      const known = KNOWN[name];
      if (known === undefined) assert.equal(seen.fsched, seen.nginx);
      else assert.deepEqual(seen, isRecorded ? known : { ...seen, fsched: known.fsched });
    });

  await t.test('each known difference has a case', () =>
    assert.deepEqual(
      Object.keys(KNOWN).filter((name) => !(name in CASES)),
      [],
    ),
  );
});
