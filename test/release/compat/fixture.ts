/** Unpacks a data directory that record.ts made. Its keys and tokens belong to no real cluster. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempDisposableSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { RecordedBackground } from './background.ts';
import type { RecordedServices } from './services.ts';

export interface Fixture extends Disposable {
  readonly dataDir: string;
  readonly listen: string;
  readonly peer: string;
  readonly clusterId: string;
  /** The original daemon's responses, by path. */
  readonly responses: Readonly<Record<string, unknown>>;
  readonly services?: RecordedServices;
  readonly background?: RecordedBackground;
  readonly hasVolumes?: boolean;
}

export function unpack(commit: string): Fixture {
  const scratch = mkdtempDisposableSync(join(tmpdir(), 'fsched-fixture-'));
  const dataDir = join(scratch.path, 'data');
  mkdirSync(dataDir, { mode: 0o700 });
  execFileSync('tar', ['-xzf', join(import.meta.dirname, `fixtures/${commit}.tar.gz`), '-C', dataDir]);
  const recorded = JSON.parse(readFileSync(join(dataDir, 'recorded.json'), 'utf8'));
  return { ...recorded, dataDir, [Symbol.dispose]: scratch.remove };
}
