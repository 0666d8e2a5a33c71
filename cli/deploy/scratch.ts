import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** Creates a temporary directory. It is removed on disposal, or when an interrupt makes the process exit. */
export function scratchDirectory(): Disposable & { readonly path: string } {
  const { path, remove } = mkdtempDisposableSync(join(tmpdir(), 'fsched-deploy-'));
  process.once('exit', remove);
  return {
    path,
    [Symbol.dispose]() {
      process.off('exit', remove);
      remove();
    },
  };
}
