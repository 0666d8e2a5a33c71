/** A file of 1 KiB from one nginx worker, from the site's server alone, and from a function URL. */
import { spawn } from 'node:child_process';
import { chmodSync } from 'node:fs';
import { join } from 'node:path';
import { programPath } from '../../../node/code/runtimes/programs.ts';
import { eventually } from '../../support/eventually.ts';
import { startNginx } from '../../support/nginx.ts';
import { ownPort } from '../../support/own-port.ts';
import { compare, type Durations } from './compare.ts';
import { Setups } from './setups.ts';

export async function staticFiles(durations: Durations): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const setup = await new Setups(stack).of('usual');
  setup.user.write({ 'site/index.html': '<p>text\n'.repeat(128) });
  // Under root, nginx reads as another user.
  chmodSync(setup.user.directory, 0o755);
  const directory = join(setup.user.directory, 'site');
  const nginx = stack.use(await startNginx(directory));
  const env = { PORT: String(await ownPort()) };
  stack.use(spawn(process.execPath, [programPath('site-program.cjs'), directory], { env, stdio: 'inherit' }));
  const alone = `http://127.0.0.1:${env.PORT}/index.html`;
  await eventually('the server', () => fetch(alone).catch(() => null));
  const deployed = await setup.url('site', 'site');
  const own = { isGet: true, peer: 'nginx', goal: 0.5 };
  const systems = {
    nginx: { url: `${nginx.url}/index.html`, isGet: true },
    'server alone': { url: alone, ...own },
    'function URL': { ...deployed, url: `${deployed.url}index.html`, ...own },
  };
  await compare(systems, durations);
}
