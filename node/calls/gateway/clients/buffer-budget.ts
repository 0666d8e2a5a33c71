/** The limit on the memory of the whole events and results that one gateway holds. Tenants share it in a `TenantPool`. */
import type { ApiError } from '../../http/errors.ts';
import { failureToError } from '../../http/errors.ts';

export const BUFFER_BYTES = 256 * 1024 ** 2;
/** Bodies up to this size are never refused. The limit on connections bounds their sum. */
export const SMALL_BYTES = 64 * 1024;

export const overBudget = (): ApiError =>
  failureToError({
    code: 'QUEUE_FULL',
    message:
      "the tenant's large requests and unread responses exceed its share of this node's buffers; this request did not start, so retry later",
  });
