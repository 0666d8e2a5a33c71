/** Orders the dashboard's events by when they happened, which can be long before their log entry arrives. Pure. */
import type { Event } from '../../../client/index.ts';

/**
 * Inserts an event into a list that is ordered newest first. An event without a time, or with the same time as another,
 * counts as the newer one.
 */
export function withEvent<T extends Pick<Event, 'at'>>(events: readonly T[], event: T): readonly T[] {
  const isLater = ({ at }: T): boolean =>
    at !== null && event.at !== null && Date.parse(at) > Date.parse(event.at);
  return events.toSpliced(events.findLastIndex(isLater) + 1, 0, event);
}
