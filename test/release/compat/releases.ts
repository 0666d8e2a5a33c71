/** The releases, and helpers for the tests that run those which upgrade.ts has built. */
import assert from 'node:assert/strict';
import type { DaemonProcess } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';

interface Release {
  /** The version, or the commit of a release that had none. */
  readonly name: string;
  readonly commit: string;
  /** The feature level, or 0 for a release that had neither levels nor direct calls. */
  readonly level: number;
}

export const LAST_RELEASE: Release = { name: '0.7.1', commit: '9f609e71', level: 11 };

/** Oldest first. */
export const RELEASES: readonly Release[] = [
  { name: '83533c5', commit: '83533c5', level: 0 },
  { name: '6155459', commit: '6155459', level: 0 },
  { name: 'b2ef38a6', commit: 'b2ef38a6', level: 3 },
  { name: '0.2.0', commit: '52570b05', level: 4 },
  { name: '0.3.0', commit: '617ceed5', level: 5 },
  { name: '0.4.0', commit: '4082e716', level: 6 },
  { name: '0.5.0', commit: '98d3eb2c', level: 7 },
  { name: '0.5.1', commit: '580e13bd', level: 7 },
  { name: '0.6.0', commit: '92d7a418', level: 8 },
  { name: '0.6.1', commit: 'b9bed238', level: 9 },
  { name: '0.7.0', commit: '529fe7c9', level: 10 },
  LAST_RELEASE,
];

/** The releases that upgrade.ts has built for this run, each with the path of its bundle. */
export const builtReleases = (): (Release & { readonly program: string })[] =>
  JSON.parse(process.env.TEST_RELEASES ?? assert.fail('run this test with: npm run test:upgrade'));

/** Returns the path of a release's bundle. */
export const release = (name: string): string =>
  builtReleases().find((each) => each.name === name)?.program ?? assert.fail(`${name} was not built`);

/** The options of a test that needs earlier releases, in a file that also runs with `--last`. */
export const FROM_EARLY = { skip: process.env.TEST_LAST_RELEASE === '1' && 'runs without --last' };

export async function resultOf(node: DaemonProcess, name: string): Promise<string> {
  const response = await node.fetch(`/functions/${name}/invoke`, {
    method: 'POST',
    body: '{}',
    headers: { 'content-type': 'application/json' },
  });
  const text = await response.text();
  return response.ok ? text : (/"type":"([\w.]+)"/.exec(text)?.[1] ?? text);
}

export async function restart(
  node: DaemonProcess,
  bundle: string,
  level: number,
  flags: string[] = [],
): Promise<void> {
  await node.kill('SIGTERM');
  node.bundle = bundle;
  await node.start(flags);
  await eventually(`level ${level}`, async () => (await node.get('/cluster')).json.feature_level === level);
}
