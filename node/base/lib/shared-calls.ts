/**
 * Lets concurrent callers share one execution of a costly read. Each caller gets the result of an execution that began
 * after that caller's request. At most one execution runs and one waits, however many callers there are.
 */
export function shareCalls<T>(read: () => Promise<T>): () => Promise<T> {
  let running: Promise<T> | null = null;
  let waiting: Promise<T> | null = null;
  const start = (): Promise<T> => {
    waiting = null;
    running = read().finally(() => {
      running = null;
    });
    return running;
  };
  return () => {
    if (waiting === null && running !== null) waiting = running.then(start, start);
    return waiting ?? start();
  };
}
