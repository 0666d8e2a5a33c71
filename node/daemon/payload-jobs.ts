/** The jobs of ../base/os/payload-thread.ts. Their modules import no schemas, so that a thread starts quickly. */
import { asBuffer } from '../base/lib/bytes.ts';
import { isJson, jsonTextOf, parseRequest } from '../base/lib/json.ts';
import type { Job, JobRequest } from '../base/os/payload-thread.ts';
import { withBody } from '../calls/entries/urls/event-body.ts';
import { decodeHttpResponse } from '../calls/entries/urls/response.ts';
import { sizeIn } from '../code/runtimes/event-size.ts';
import { readException } from '../code/runtimes/exception.ts';

const JOBS = [isJson, jsonTextOf, parseRequest, withBody, decodeHttpResponse, sizeIn, readException];

export function perform({ name, bytes, args }: JobRequest): unknown {
  const job = JOBS.find((each) => each.name === name) as Job<unknown[], unknown> | undefined;
  if (job === undefined) throw new Error(`${name} is not a job of the payload thread`);
  return job(asBuffer(bytes), ...args);
}
