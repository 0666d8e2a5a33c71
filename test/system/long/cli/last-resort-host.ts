/** Run by `last-resort.test.ts`: a daemon that hits an unhandled error. */
import pino from 'pino';
import { makeLogStream } from '../../../../cli/log-stream.ts';
import { exitOnUncaughtErrors } from '../../../../cli/uncaught-errors.ts';

exitOnUncaughtErrors(pino({}, makeLogStream()));
setInterval(() => undefined, 1000);
const mistake = new Error('nobody thought of this');
if (process.argv[2] === 'rejection') void Promise.reject(mistake);
else
  setImmediate(() => {
    throw mistake;
  });
