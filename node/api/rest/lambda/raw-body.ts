/** Reads request bodies unparsed, within a memory budget that tenants share. */

import type { ServerResponse } from 'node:http';
import { MAX_EVENT_BYTES } from '../../../../protocols/schema/invocation.ts';
import { DEFAULT_TENANT } from '../../../../protocols/schema/tenant.ts';
import { readWhole } from '../../../base/lib/read-whole.ts';
import { TenantPool } from '../../../base/lib/tenant-shares.ts';
import { ApiError, eventTooLarge, failureToError } from '../../../calls/http/errors.ts';
import type { Principal } from '../../../calls/http/principal.ts';

export const BUDGET_BYTES = 256 * 1024 ** 2;
/** Bodies up to this size are accepted even when large bodies have used up the memory budget. */
const SMALL_BYTES = 64 * 1024;

export interface BodyLimit {
  readonly maxBytes: number;
  readonly tooLarge: () => ApiError;
}
export const EVENT_LIMIT: BodyLimit = { maxBytes: MAX_EVENT_BYTES, tooLarge: eventTooLarge };

export class RawBodies {
  readonly #bodies = new WeakMap<ServerResponse, Promise<Buffer>>();
  readonly #pool = new TenantPool(BUDGET_BYTES);

  /**
   * Reads the request's body. Repeated calls return the same body, which counts against the memory budget until the
   * response ends.
   */
  read(
    { raw }: { readonly raw: ServerResponse },
    caller: Pick<Principal, 'tenant'> | null,
    limit = EVENT_LIMIT,
  ): Promise<Buffer> {
    const body = this.#bodies.get(raw) ?? this.#collect(raw, caller?.tenant ?? DEFAULT_TENANT, limit);
    this.#bodies.set(raw, body);
    return body;
  }

  #collect(response: ServerResponse, tenant: string, { maxBytes, tooLarge }: BodyLimit): Promise<Buffer> {
    const request = response.req;
    return new Promise((resolve, reject) => {
      const chunks: Buffer[] = [];
      let size = 0;
      const stop = (error: ApiError): void => {
        request.off('data', onData).off('end', onEnd);
        reject(error);
      };
      const onData = (chunk: Buffer): void => {
        chunks.push(chunk);
        size += chunk.length;
        this.#pool.add(tenant, chunk.length);
        if (size > maxBytes) stop(tooLarge());
        else if (size > SMALL_BYTES && this.#pool.remaining(tenant) < 0) {
          const message = `the tenant's requests in progress exceed its share of this node's buffer of ${BUDGET_BYTES} bytes; try again`;
          stop(failureToError({ code: 'QUEUE_FULL', message }));
        }
      };
      const onEnd = (): void => resolve(readWhole(chunks.splice(0)));
      const onClose = (): void => {
        this.#pool.add(tenant, -size);
        if (!request.readableEnded) stop(new ApiError('BAD_REQUEST', 'the body ended early; send it again'));
      };
      if (response.destroyed) return onClose();
      if (Number(request.headers['content-length']) > maxBytes) return stop(tooLarge());
      response.once('close', onClose);
      request.on('data', onData).once('end', onEnd);
    });
  }
}
