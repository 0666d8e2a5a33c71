/** Preloaded into a daemon, this leaves its gateways only granted slots: each request for a loan names no function. */
import childProcess from 'node:child_process';
import { syncBuiltinESMExports } from 'node:module';

const { fork } = childProcess;
childProcess.fork = (program, ...rest) => {
  const child = fork(program, ...rest);
  if (/gateway-worker\.js$/.test(program))
    child.on('message', (messages) => {
      for (const message of messages)
        if (message.type === 'loan' && message.message.type === 'borrow') message.message.taskId = 'unknown';
    });
  return child;
};
syncBuiltinESMExports();
