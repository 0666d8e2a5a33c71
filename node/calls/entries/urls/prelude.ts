/**
 * A handler's stream may begin with the status, headers and cookies as JSON, followed by eight zero bytes. That is
 * what `awslambda.HttpResponseStream.from` writes. The bytes are untrusted. Pure.
 */
import { fail, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import { isJson } from '../../../code/runtimes/json-syntax.ts';
import { decodeStreamHead, type HttpResponse, MAX_HEADER_BYTES } from './response.ts';

export const PRELUDE_TYPE = 'application/vnd.awslambda.http-integration-response';
const DELIMITER = Buffer.alloc(8);

export class PreludeReader {
  #bytes = Buffer.alloc(0);

  /**
   * Adds a chunk. Returns null until the prelude is complete, and then a response whose body is the bytes received
   * after the prelude.
   */
  read(chunk: Uint8Array): Outcome<HttpResponse, string> | null {
    const from = Math.max(0, this.#bytes.length - DELIMITER.length);
    this.#bytes = Buffer.concat([this.#bytes, chunk]);
    const end = this.#bytes.indexOf(DELIMITER, from);
    if ((end < 0 ? this.#bytes.length - DELIMITER.length : end) > MAX_HEADER_BYTES)
      return fail(`the stream must have its status and headers in the first ${MAX_HEADER_BYTES} bytes`);
    if (end < 0) return null;
    const json = this.#bytes.subarray(0, end);
    if (!isJson(json)) return fail('the status and headers at the start of the stream are not JSON');
    const head = decodeStreamHead(json.toString());
    return head.ok ? succeed({ ...head.value, body: this.#bytes.subarray(end + DELIMITER.length) }) : head;
  }
}
