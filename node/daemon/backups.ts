/** Gives the master's backups this node's state, keys and disk, and restic. */
import { rmSync } from 'node:fs';
import { mkdir, readdir, realpath, rm } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { succeed } from '../../protocols/schema/outcome.ts';
import { openBackup } from '../api/service/backup.ts';
import { orNull } from '../base/lib/or-null.ts';
import { KeyRing } from '../base/secrets/key-ring.ts';
import { KEY_FILE } from '../cluster/recovery/repository/catalog.ts';
import { Repository } from '../cluster/recovery/repository/repository.ts';
import type { MasterDependencies } from '../master/master.ts';
import type { ClusterParts } from './cluster.ts';
import type { Context } from './context.ts';
import type { StorageParts } from './storage.ts';
import type { SyncParts } from './sync.ts';

/** Resolves the links of a path whose end may not exist. */
const located = (path: string): Promise<string> =>
  realpath(path).catch(async () => join(await located(dirname(path)), path.slice(dirname(path).length)));

export async function directoryProblem(path: string, dataDir: string): Promise<string | null> {
  if (join(await located(resolve(path)), '/').startsWith(join(await located(resolve(dataDir)), '/')))
    return `${path} is in the master's data directory, and would be lost with it: choose another disk`;
  const names = (await readdir(path).catch(() => [])).filter((name) => name !== 'lost+found');
  return names.length === 0 || (names.includes('config') && names.includes('keys'))
    ? null
    : `${path} holds other files on the master: choose a new or empty directory`;
}

export function backupParts(
  { config: { dataDir }, system, ports, log }: Context,
  parts: StorageParts & ClusterParts & SyncParts,
  clusterId: () => string | null,
): Pick<MasterDependencies, 'openState' | 'connectRepository' | 'directoryProblem'> {
  const { executor, keys } = parts;
  const home = resolve(dataDir, 'backups');
  const keyFile = join(home, KEY_FILE);
  // A crash during a backup leaves it, and it would outlive the rotation of its keys.
  orNull(() => rmSync(keyFile, { force: true }));
  const held = (): Uint8Array[] => keys.ids().flatMap((id) => keys.key(id) ?? []);
  const lower = (pid: number): void => {
    orNull(() => executor.moveToBackground(pid));
  };
  return {
    directoryProblem: (path) => directoryProblem(path, dataDir),
    connectRepository: (address, credentials, { signal, isBackground }) =>
      new Repository(
        system.resticFor(
          {
            address,
            credentials,
            signal,
            cacheDirectory: join(home, 'cache'),
            ...(isBackground && { lower }),
          },
          ports.clock,
        ),
      ),
    async openState() {
      const missing = new Set<string>();
      // The cluster key may rotate around the moment of the snapshot.
      const before = held();
      const opened = await openBackup(
        { onMissing: (sha256) => missing.add(sha256) },
        { ...parts, ...ports, clusterId, logger: log('master') },
      );
      if (!opened.ok) return opened;
      const all = [...before, ...held()];
      await mkdir(home, { recursive: true, mode: 0o700 });
      await rm(keyFile, { force: true });
      const copy = await KeyRing.open(keyFile);
      for (const key of all) await copy.add(key);
      const close = (): Promise<void> => {
        opened.value.destroy();
        return rm(keyFile, { force: true });
      };
      return succeed({ content: opened.value, keyFile, missing, [Symbol.asyncDispose]: close });
    },
  };
}
