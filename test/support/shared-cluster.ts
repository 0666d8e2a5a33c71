import { after } from 'node:test';
import { TestCluster } from './daemon-process.ts';

/**
 * Returns a function that starts a cluster at its first call, for the tests of a file to share. Each test must use its
 * own function names, and leave the cluster in a state that suits the later tests.
 */
export function sharedCluster(size: number, flags: readonly string[] = []): () => Promise<TestCluster> {
  let started: Promise<TestCluster> | undefined;
  after(async () => (await started)?.[Symbol.asyncDispose]());
  return () => {
    started ??= TestCluster.of(size, flags);
    return started;
  };
}
