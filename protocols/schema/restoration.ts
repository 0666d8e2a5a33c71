/** What a backup records of the nodes' options, and what a cluster knows about having been restored. */
import Type from 'typebox';
import { ClusterId, moment, oneOf, type Value } from './fields.ts';

/** The options with which visitors are served. They suit each other, so a backup takes them all from one node. */
export const SERVING_OPTIONS = [
  'https',
  'httpsListen',
  'acmeDirectory',
  'apiDomain',
  'functionUrls',
  'functionDomain',
  'functionPublicUrl',
  'tlsCert',
  'tlsKey',
  'allowedHost',
  'trustedProxy',
  'proxyTimeout',
  'rateLimit',
] as const;
/** A backup has the items of all nodes. */
export const LIST_OPTIONS = ['allowDial', 'allowRegistry', 'label'] as const;
/** With their defaults, functions could fail, or runs be deleted. */
export const WORK_OPTIONS = [
  'allowNetwork',
  'sandboxNetwork',
  'timeLimitMs',
  'diskLimit',
  'fileLimit',
  'processLimit',
  'openFileLimit',
  'keepRuns',
  'keepRunsFor',
  'keepRunsBytes',
] as const;
export const RECORDED_OPTIONS = [...SERVING_OPTIONS, ...LIST_OPTIONS, ...WORK_OPTIONS] as const;
export type RecordedOption = (typeof RECORDED_OPTIONS)[number];

const MAX_OPTION_BYTES = 2048;
/** Stands for a value that is too long. All values together must fit the 64 KiB of a backup's head. */
export const NOT_RECORDED = '';

export const boundedOption = (text: string): string =>
  new TextEncoder().encode(text).length > MAX_OPTION_BYTES ? NOT_RECORDED : text;

const OptionText = Type.Optional(Type.String({ maxLength: MAX_OPTION_BYTES }));
/** The options that differ from their defaults, each as it is written on a command line. */
export const NodeOptions = Type.Object(
  Object.fromEntries(RECORDED_OPTIONS.map((key) => [key, OptionText])) as Record<
    RecordedOption,
    typeof OptionText
  >,
);
export type NodeOptions = Value<typeof NodeOptions>;

export const Restoration = Type.Object({
  /**
   * A `copy` tells no monitor, because the original may still run, until its owner makes it the `real` one. A
   * `rehearsal` sends nothing outside, and stays one.
   */
  role: oneOf(['copy', 'real', 'rehearsal']),
  /** The cluster that has the role. `recover` makes another. */
  clusterId: ClusterId,
  /** When the backup was taken. */
  takenAtMs: moment(),
  /** Those of the original's nodes. */
  nodeOptions: NodeOptions,
  /** See `holdsTriggers`. A copy that an earlier release restored keeps consuming. Needs the feature `heldTriggers`. */
  holdsTriggers: Type.Optional(Type.Literal(true)),
});
export type Restoration = Value<typeof Restoration>;

export const isRehearsal = ({ restoration }: { readonly restoration: Restoration | null }): boolean =>
  restoration?.role === 'rehearsal';

/** Whether triggers leave their queues alone, because the original would lose the messages that they take. */
export const holdsTriggers = ({ restoration }: { readonly restoration: Restoration | null }): boolean =>
  restoration?.role === 'rehearsal' || (restoration?.role === 'copy' && restoration.holdsTriggers === true);
