/** Identifies what a worker executes, so that a version which changes only other things leaves it running. Pure. */

import { createHash } from 'node:crypto';
import type { FunctionSettings } from '../../../../protocols/schema/function-settings.ts';
import { revisionOf } from '../../../../protocols/schema/runtime-revision.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import { memoized } from '../../../base/lib/memoized.ts';

/** A setting that is not listed here restarts the workers, so a new one cannot be missed. */
const WITHOUT_EFFECT: ReadonlySet<string> = new Set<keyof FunctionSettings>([
  'serve',
  'fetch',
  'eventPath',
  'healthPath',
  'alwaysOn',
  'processes',
  'scale',
  'scaling',
  'release',
  'sizeFrom',
  'timeLimitMs',
  'maxSlowdown',
  'eventRetries',
  'eventMaxAgeSeconds',
  'onSuccess',
  'onFailure',
  'deadLetterQueue',
  'url',
  'urlAlias',
  'urlPayload',
  'urlCors',
]);

const withSortedKeys = (_key: string, value: unknown): unknown =>
  typeof value === 'object' && value !== null
    ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
    : value;

const hashOf = memoized((task: Task): string => {
  const {
    id,
    sha256,
    fileName,
    environment,
    needs,
    secrets,
    secretsFrom = id,
    deployment,
    settings = {},
  } = task;
  const parts = {
    ...deployment,
    // A version gains builds for more platforms and stored layers without changing.
    dependencies: deployment?.dependencies?.lock,
    image: deployment?.image?.sha256,
    handler: deployment?.handler?.language,
    revision: revisionOf(task),
    // Two versions never share a volume.
    id: settings.volumes && id,
    sha256,
    fileName,
    environment,
    needs,
    secrets: secrets.map(({ name }) => `${secretsFrom} ${name}`).sort(),
    settings: Object.fromEntries(Object.entries(settings).filter(([key]) => !WITHOUT_EFFECT.has(key))),
  };
  return createHash('sha256').update(JSON.stringify(parts, withSortedKeys)).digest('base64');
});

export const fingerprintOf = (task: Task, type: string): string =>
  `${hashOf(task)} ${task.settings?.processes?.find((each) => each.type === type)?.value}`;
