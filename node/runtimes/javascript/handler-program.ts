/** Serves calls of a Node handler: handler-program.cjs RESPONSE_PATH MAX_VALUE_BYTES. See ../protocol.ts. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Channel } from './channel.ts';
import { type Completion, type HandlerFunction, invoke, type LoadedHandler, neverSettled } from './invoke.ts';
import { encodeException, encodeValue, runtimeError } from './results.ts';
import { locateSyntaxError } from './syntax.ts';

const [responsePath = '', maxValueBytes] = process.argv.splice(2);
const {
  FSCHED_CODE_DIR: root = '',
  FSCHED_HANDLER_FILE: file = '',
  FSCHED_HANDLER_NAME: name = '',
} = process.env;

/** The streams stay lazy, because creating them is a large part of start-up time. */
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
        // Otherwise Node queues writes to a full pipe, and drops them at exit.
        value._handle?.setBlocking?.(true);
        Object.defineProperty(process, key, { value });
        return value;
      },
    });
  }
}

async function loadHandler(): Promise<LoadedHandler> {
  const path = join(root, file);
  let exported: { default?: unknown } | null;
  try {
    exported = require(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException | null)?.code !== 'ERR_REQUIRE_ASYNC_MODULE')
      throw locateSyntaxError(error);
    exported = await import(pathToFileURL(path).href).catch((cause) => {
      if (cause?.code !== 'ERR_REQUIRE_ASYNC_MODULE' || !file.endsWith('.ts')) throw cause;
      throw runtimeError(
        'Runtime.ImportModuleError',
        `${file} imports a module with top-level await: set "type": "module" in package.json`,
      );
    });
  }
  for (const start of [exported, exported?.default, { default: exported }]) {
    let owner: unknown;
    let found: unknown = start;
    for (const key of name.split('.')) [owner, found] = [found, Object(found)[key]];
    if (typeof found === 'function') return { handler: found as HandlerFunction, owner };
  }
  throw runtimeError(
    'Runtime.HandlerNotFound',
    `${file} exports no function ${name}: export it, or deploy with --handler FILE:FUNCTION`,
  );
}

const channel = new Channel(responsePath);
let loading: Promise<LoadedHandler> | undefined;
/** The call that has no response yet. */
let current: { readonly id: string; readonly completion: Completion } | null = null;
let status = 0;

function respond(kind: 'value' | 'exception', json: string): void {
  if (current === null) return;
  channel.respond(current.id, kind, json);
  current = null;
  status = kind === 'value' ? 0 : 1;
}

function createCompletion(): Completion {
  let isSettled = false;
  const settle = (kind: 'value' | 'exception', json: string): void => {
    if (isSettled) return;
    isSettled = true;
    // Node reports unhandled rejections first, so they fail the call that caused them.
    setImmediate(() => {
      respond(kind, json);
      serveNextCall();
    });
  };
  const reject = (error: unknown): void => settle('exception', encodeException(error));
  return {
    reject,
    resolve(value) {
      try {
        settle('value', encodeValue(value, Number(maxValueBytes)));
      } catch (error) {
        reject(error);
      }
    },
    onIdle: () => reject(neverSettled(`a top-level await in ${file}`)),
  };
}

function serveNextCall(): void {
  const call = channel.receive();
  if (call === null) process.exit(status);
  if (call.traceparent === null) delete process.env.TRACEPARENT;
  else process.env.TRACEPARENT = call.traceparent;
  const completion = createCompletion();
  current = { id: call.id, completion };
  loading ??= loadHandler();
  loading.then((loaded) => invoke(loaded, call, completion)).catch(completion.reject);
}

protectStreams();
process.on('beforeExit', () => current?.completion.onIdle());
process.on('uncaughtException', (error) => {
  if (current === null) throw error;
  // The state of the process is unknown now, so it serves no further call.
  respond('exception', encodeException(error));
  process.exit(1);
});
process.on('exit', (code) => {
  if (current === null) return;
  const message = `the function called process.exit(${code}) before the handler returned`;
  respond('exception', encodeException(runtimeError('Runtime.ExitError', message)));
  process.exitCode = code || 1;
});
serveNextCall();
