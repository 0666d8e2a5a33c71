/** Maps the body of `POST /functions/NAME/invoke` to an event. Pure. */
import { MAX_EVENT_BYTES } from '../../../../protocols/schema/invocation.ts';
import type { Steps } from '../../../base/lib/steps.ts';
import { eventTooLarge } from '../../http/errors.ts';
import { readJsonBody } from '../../http/json-body.ts';

export const EMPTY_EVENT = Buffer.from('{}');

/** The body is the event, unless it must be converted from another encoding. @throws ApiError */
export function* eventOf(body: Buffer): Steps<Buffer> {
  const event = (yield* readJsonBody(body)) ?? EMPTY_EVENT;
  if (event.length > MAX_EVENT_BYTES) throw eventTooLarge();
  return event;
}
