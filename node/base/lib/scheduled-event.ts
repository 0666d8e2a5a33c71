/** The event that EventBridge sends for a schedule without an input. */
import { createHash } from 'node:crypto';
import type { Schedule } from '../../../protocols/schema/schedule.ts';

const ACCOUNT = '000000000000';

/** Returns the event as JSON. The result is deterministic, because the next master may submit the same run again. */
export function scheduledEvent({ id, name }: Pick<Schedule, 'id' | 'name'>, dueAtMs: number): string {
  const digest = createHash('sha256').update(`${id} ${dueAtMs}`).digest('hex');
  return JSON.stringify({
    version: '0',
    id: digest.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12}).*/, '$1-$2-$3-$4-$5'),
    'detail-type': 'Scheduled Event',
    source: 'aws.events',
    account: ACCOUNT,
    time: new Date(dueAtMs).toISOString().replace(/\.\d+Z$/, 'Z'),
    region: 'local',
    resources: [`arn:aws:events:local:${ACCOUNT}:rule/${name}`],
    detail: {},
  });
}
