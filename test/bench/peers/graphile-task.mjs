/** A graphile-worker task whose payload is a command line. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';

// biome-ignore lint/style/noDefaultExport: graphile-worker looks for it
export default async function run([program, ...args]) {
  const [code] = await once(spawn(program, args, { stdio: 'ignore' }), 'exit');
  if (code !== 0) throw new Error(`${program} ended with ${code}`);
}
