/** Packs and unpacks a data directory that record.ts made. Its keys and tokens belong to no real cluster. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempDisposableSync, readdirSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Traces } from '../../support/tenant-traces.ts';
import type { RecordedBackground } from './background.ts';
import type { RecordedProduction } from './production.ts';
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
  readonly production?: RecordedProduction;
  /** What a deleted tenant left. */
  readonly traces?: Traces;
  /** The output of each run, by its id. */
  readonly outputs?: Readonly<Record<string, string>>;
}

const STORED =
  /^(log|log\.mark|.*-key|join-token|backup|function-logs|volumes|(recent-functions|recorded)\.json)$/;
const fileOf = (name: string): string => join(import.meta.dirname, `fixtures/${name}.tar.gz`);

/** Packs what a stopped node has stored, and the entries of its data directory that are in `others`. */
export function pack(name: string, dataDir: string, others: readonly string[]): void {
  const entries = readdirSync(dataDir).filter((entry) => STORED.test(entry) || others.includes(entry));
  execFileSync('tar', ['-czf', fileOf(name), '--exclude=LOG*', '-C', dataDir, ...entries]);
}

export function unpack(name: string): Fixture {
  const scratch = mkdtempDisposableSync(join(tmpdir(), 'fsched-fixture-'));
  const dataDir = join(scratch.path, 'data');
  mkdirSync(dataDir, { mode: 0o700 });
  execFileSync('tar', ['-xzf', fileOf(name), '-C', dataDir]);
  const recorded = JSON.parse(readFileSync(join(dataDir, 'recorded.json'), 'utf8'));
  return { ...recorded, dataDir, [Symbol.dispose]: scratch.remove };
}
