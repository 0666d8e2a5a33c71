/** The options of a cluster's nodes, as those of the one node that a restore makes. Pure. */
import { type Certificate, DEFAULT_ACME_DIRECTORY } from '../../../protocols/schema/certificate.ts';
import {
  boundedOption,
  LIST_OPTIONS,
  NOT_RECORDED,
  type NodeOptions,
  type RecordedOption,
  SERVING_OPTIONS,
  WORK_OPTIONS,
} from '../../../protocols/schema/restoration.ts';
import type { StateStore } from '../state/state-store.ts';

/** @param nodes the master first */
export function mergeOptions(nodes: readonly NodeOptions[]): NodeOptions {
  const serving =
    nodes.find(({ https }) => https) ?? nodes.find(({ functionUrls }) => functionUrls) ?? nodes[0];
  const valuesOf = (key: RecordedOption): string[] => nodes.flatMap((node) => node[key] ?? []);
  const joined = (lists: readonly string[]): string =>
    lists.includes(NOT_RECORDED) ? NOT_RECORDED : boundedOption([...new Set(lists.join().split(','))].join());
  const entries = [
    ...SERVING_OPTIONS.map((key) => [key, serving?.[key]]),
    ...LIST_OPTIONS.map((key) => [key, valuesOf(key).length === 0 ? undefined : joined(valuesOf(key))]),
    ...WORK_OPTIONS.map((key) => [key, valuesOf(key)[0]]),
  ];
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

interface Evidence extends Pick<StateStore, 'tasks'> {
  readonly certificates: { all(): readonly Pick<Certificate, 'directory' | 'updatedAtMs'>[] };
  readonly tenants: Pick<StateStore['tenants'], 'hasNetworkRules'>;
}

/** Backups of 0.6.0 and earlier record no options, but their state shows some of them. */
export function inferOptions(stateStore: Evidence): NodeOptions {
  const [certificate] = stateStore.certificates
    .all()
    .toSorted((left, right) => right.updatedAtMs - left.updatedAtMs);
  const { directory = DEFAULT_ACME_DIRECTORY } = certificate ?? {};
  const needsNetwork = stateStore
    .tasks()
    .some((task) => task.settings?.network === true && !stateStore.tenants.hasNetworkRules(task));
  return {
    ...(certificate && { https: 'accept-terms' }),
    ...(directory !== DEFAULT_ACME_DIRECTORY && { acmeDirectory: directory }),
    ...(needsNetwork && { allowNetwork: 'on' }),
  };
}
