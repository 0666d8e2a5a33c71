/**
 * The bundle cache on disk. Each bundle is a directory with a random name, which other users can neither list nor
 * guess. A record beside it is written last and removed first, so a directory without a record is the debris of a
 * crash.
 *
 * Nothing is synced, because syncing 50,000 files would stall the Raft log on the same disk. Instead a record is valid
 * only during the boot that wrote it: after a power loss, bundles are unpacked again from their verified blobs.
 */
import { randomBytes } from 'node:crypto';
import { chmod, mkdir, readdir, readFile, realpath, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { readBootId } from '../../base/os/procfs.ts';
import { removeTree } from '../../base/os/remove-tree.ts';

export interface CachedBundle {
  readonly key: string;
  /** A top-level tenant. */
  readonly tenant: string;
  readonly directory: string;
  bytes: number;
  usedAtMs: number;
  entries: readonly string[];
  /** The keys of the entries that must stay cached as long as this one does. */
  readonly parts: string[];
  readonly outlivesBoot: boolean;
}

const recordOf = (directory: string): string => `${directory}.json`;

export const newBundleDirectory = (root: string): string => join(root, randomBytes(16).toString('hex'));

/** Creates the directory if needed. Returns its real path, its bundles (least recently used first) and its debris. */
export async function openCacheDirectory(
  path: string,
): Promise<{ root: string; bundles: CachedBundle[]; debris: string[] }> {
  await mkdir(path, { recursive: true, mode: 0o711 });
  await chmod(path, 0o711);
  const root = await realpath(path);
  const names = new Set(
    (await readdir(root)).flatMap((name) => /^([0-9a-f]{32})(?:\.json)?$/.exec(name)?.[1] ?? []),
  );
  const bundles = new Map<string, CachedBundle>();
  const debris: string[] = [];
  for (const name of names) {
    const bundle = await readRecord(join(root, name)).catch(() => null);
    if (bundle === null || bundles.has(bundle.key)) debris.push(join(root, name));
    else bundles.set(bundle.key, bundle);
  }
  return { root, bundles: [...bundles.values()].sort((a, b) => a.usedAtMs - b.usedAtMs), debris };
}

async function readRecord(directory: string): Promise<CachedBundle | null> {
  const record = JSON.parse(await readFile(recordOf(directory), 'utf8'));
  const { key, bytes, usedAtMs, bootId, parts = [], outlivesBoot = false } = record;
  if (!Array.isArray(parts) || (!outlivesBoot && (!bootId || bootId !== readBootId()))) return null;
  if (typeof key !== 'string' || !Number.isSafeInteger(bytes) || !Number.isFinite(usedAtMs)) return null;
  return {
    key,
    tenant: tenantOf(record),
    directory,
    bytes,
    usedAtMs,
    parts,
    outlivesBoot,
    entries: await readdir(directory),
  };
}

export async function writeRecord(bundle: CachedBundle): Promise<void> {
  const { key, tenant, directory, bytes, usedAtMs, parts, outlivesBoot } = bundle;
  const record = { key, tenant, bytes, usedAtMs, parts, outlivesBoot, bootId: readBootId() };
  await writeFile(recordOf(directory), JSON.stringify(record), { mode: 0o600 });
}

export async function removeBundle(directory: string): Promise<void> {
  await rm(recordOf(directory), { force: true });
  await removeTree(directory);
}
