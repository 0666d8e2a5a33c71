/** `latch.slow.test.ts` starts this process, and kills it while a program waits to enter its cache partition. */

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import { ProcessExecutor } from '../../../../../node/worker/exec/process-executor.ts';
import { LauncherClient } from '../../../../../node/worker/launcher/launcher-client.ts';
import { aLaunch } from '../../../../support/builders/workloads.ts';
import { LAUNCHER_PATH } from '../../../../support/launcher.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

const directory = process.argv[2] as string;
const filePath = join(directory, 'source');
await writeFile(filePath, `: > ${join(directory, 'mark')}`);
const executor = new ProcessExecutor(
  { directory: join(directory, 'work'), searchPath: '/nowhere' },
  { clock: systemClock, logger: silentLogger, launcher: new LauncherClient(LAUNCHER_PATH, silentLogger) },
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
