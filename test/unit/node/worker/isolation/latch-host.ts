/**
 * `latch.slow.test.ts` starts this process and kills it while a program waits in the start latch, the shell that
 * delays its start.
 */

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import { ProcessExecutor } from '../../../../../node/worker/exec/process-executor.ts';
import { aLaunch } from '../../../../support/builders/workloads.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

const directory = process.argv[2] as string;
const filePath = join(directory, 'source');
await writeFile(filePath, `: > ${join(directory, 'mark')}`);
// Without util-linux, no parent-death signal is set, so the waiting shell must notice the daemon's death by itself.
const executor = new ProcessExecutor(
  { directory: join(directory, 'work'), searchPath: '/nowhere' },
  { clock: systemClock, logger: silentLogger },
);
await executor.start();
setInterval(() => undefined, 1000);
const user = await executor.allocateUser('latched', 1);
if (!user.ok) throw new Error(user.error.message);
await executor.launch(
  {
    ...aLaunch({ runId: 'latched', fileName: 'f', command: '/bin/sh' }),
    user: user.value,
    filePath,
    enter: (pid) => {
      process.stdout.write(`${pid}\n`);
      return new Promise(() => undefined);
    },
  },
  new AbortController().signal,
);
