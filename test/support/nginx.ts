/** A real nginx on loopback with a default `proxy_pass`. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually } from './eventually.ts';
import { ownPort } from './own-port.ts';

const program = ['nginx', '/usr/sbin/nginx'].find((name) => spawnSync(name, ['-v']).status === 0);
/** The reason to skip tests that need nginx, or false if it is installed. */
export const WITHOUT_NGINX: string | false =
  program === undefined && 'nginx is not installed (apt-get install nginx)';

export interface Nginx extends AsyncDisposable {
  readonly url: string;
}

interface NginxOptions {
  /** Directives for the `http` block, such as an `upstream`. */
  readonly http?: string;
}

/**
 * Starts nginx as a proxy for `upstream`, or as a file server if that is an absolute path.
 * @param directives added to the `location` block, such as a shorter timeout
 */
export async function startNginx(
  upstream: string,
  directives = '',
  { http = '' }: NginxOptions = {},
): Promise<Nginx> {
  const prefix = await mkdtemp(join(tmpdir(), 'fsched-nginx-'));
  // Under root, the workers run as another user.
  await chmod(prefix, 0o755);
  const address = `127.0.0.1:${await ownPort()}`;
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (name) => `${name}_temp_path ${name};`,
  );
  await writeFile(
    join(prefix, 'nginx.conf'),
    `daemon off; pid nginx.pid; error_log error.log; events {}
    http {
      access_log off; gzip on; ${paths.join(' ')} ${http}
      server {
        listen ${address};
        location = /nginx-ready { return 204; }
        location / { ${upstream.startsWith('/') ? 'root' : 'proxy_pass'} ${upstream}; ${directives} }
      }
    }`,
  );
  const child = spawn(program ?? 'nginx', ['-p', prefix, '-c', 'nginx.conf'], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const exited = once(child, 'exit');
  const url = `http://${address}`;
  await eventually('nginx', () =>
    fetch(`${url}/nginx-ready`).then(
      ({ ok }) => ok,
      () => false,
    ),
  );
  return {
    url,
    [Symbol.asyncDispose]: async () => {
      child.kill();
      await exited;
      await rm(prefix, { recursive: true, force: true });
    },
  };
}
