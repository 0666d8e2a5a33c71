/** Node never collects a signal from `AbortSignal.any` that has a listener, nor whatever the listener refers to. */
import type { TestContext } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/** Returns a function that counts the composite signals made from now on, and those that survive a collection. */
export function watchCompositeSignals(t: TestContext): () => Promise<{ made: number; retained: number }> {
  setFlagsFromString('--expose-gc');
  const collect: () => void = runInNewContext('gc');
  const made: WeakRef<AbortSignal>[] = [];
  const { any } = AbortSignal;
  t.after(() => {
    AbortSignal.any = any;
  });
  AbortSignal.any = (signals) => {
    const signal = any.call(AbortSignal, signals);
    made.push(new WeakRef(signal));
    return signal;
  };
  return async () => {
    // The target of a WeakRef is kept alive until the end of the current turn.
    for (let i = 0; i < 3; i++) {
      await setImmediate();
      collect();
    }
    return { made: made.length, retained: made.filter((each) => each.deref() !== undefined).length };
  };
}
