/** Serves calls of a Node handler: handler-program.cjs CALLS RESPONSES MAX_VALUE_BYTES. See ../protocol.ts. */
import { Channel } from './channel.ts';
import { defineAwsLambda } from './response-stream.ts';
import { Server } from './server.ts';

const [calls, responses = '', maxValueBytes] = process.argv.splice(2);

/**
 * Redirects `process.stdin` to /dev/null, and makes writes to stdout and stderr blocking. The streams are still
 * created lazily, because creating them is a large part of start-up time.
 */
function protectStreams(): void {
  let input: unknown;
  Object.defineProperty(process, 'stdin', {
    get: () => (input ??= process.getBuiltinModule('node:fs').createReadStream('/dev/null')),
  });
  for (const key of ['stdout', 'stderr']) {
    const create = Object.getOwnPropertyDescriptor(process, key)?.get;
    Object.defineProperty(process, key, {
      get() {
        const value = create?.call(process);
        // Make writes blocking. Otherwise Node queues writes to a full pipe, and drops them at exit.
        value._handle?.setBlocking?.(true);
        Object.defineProperty(process, key, { value });
        return value;
      },
    });
  }
}

protectStreams();
defineAwsLambda();
// Lambda's console has this method too.
Object.assign(console, { fatal: (...values: unknown[]) => console.error(...values) });
void new Server(new Channel(Number(calls), responses), Number(maxValueBytes)).start();
