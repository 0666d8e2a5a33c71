/** Turns the first result of a call into its response. */
import type { Completion } from './invoke.ts';
import { neverLoaded } from './load-handler.ts';
import { encodeException, encodeValue, runtimeError } from './results.ts';

export const exitedEarly = (code: number): Error =>
  runtimeError('Runtime.ExitError', `the function called process.exit(${code}) before the handler returned`);

export function createCompletion(
  maxValueBytes: number,
  respond: (kind: 'value' | 'exception', json: string) => void,
): Completion {
  let isSettled = false;
  const settle = (kind: 'value' | 'exception', json: string): void => {
    if (isSettled) return;
    isSettled = true;
    // Defer the response until Node has reported unhandled rejections, so that a rejection fails the call that caused
    // it.
    setImmediate(respond, kind, json);
  };
  const reject = (error: unknown): void => settle('exception', encodeException(error));
  return {
    reject,
    resolve(value) {
      try {
        settle('value', encodeValue(value, maxValueBytes));
      } catch (error) {
        reject(error);
      }
    },
    onIdle: () => reject(neverLoaded()),
  };
}
