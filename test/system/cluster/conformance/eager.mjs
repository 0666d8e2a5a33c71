/**
 * Makes a gateway wait for a standing loan for every call. Whether a real gateway gets one depends on the call rate,
 * which a loaded machine cannot promise.
 *
 * Preloaded into a daemon, this module puts itself in place of the gateway's program. Run as that program, it offers
 * each call to the borrower for up to a second, and starts the gateway from its sources.
 */
import childProcess from 'node:child_process';
import { flushCompileCache, syncBuiltinESMExports } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';

if (process.argv[1] === import.meta.filename) {
  // The daemon's first messages arrive before the gateway listens.
  const early = [];
  const hold = (messages) => early.push(messages);
  process.on('message', hold);
  const { Borrower } = await import('../../../../node/calls/gateway/loans/borrower.ts');
  const { invoke } = Borrower.prototype;
  Borrower.prototype.invoke = async function (...call) {
    for (const untilMs = performance.now() + 1000; ; await sleep(10)) {
      const result = await invoke.apply(this, call);
      if (result !== null || performance.now() > untilMs) return result;
    }
  };
  await import('../../../../node/calls/gateway/child/gateway-worker.ts');
  flushCompileCache();
  process.off('message', hold);
  for (const messages of early) process.emit('message', messages);
} else {
  const { fork } = childProcess;
  childProcess.fork = (program, ...rest) =>
    fork(/gateway-worker\.js$/.test(program) ? import.meta.filename : program, ...rest);
  syncBuiltinESMExports();
}
