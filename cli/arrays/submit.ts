/** `submit --array` and `submit --batch`: creates an array, and prints its run ids as the runs are created. */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ArrayStatus, Submission } from '../../client/index.ts';
import { parseAlias } from '../../protocols/schema/alias.ts';
import { MAX_ARRAY_BYTES, MAX_ARRAY_ITEMS } from '../../protocols/schema/array.ts';
import { type ApiFlags, repeatable } from '../api-command.ts';
import { encodeJson } from '../api-request.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { plural } from '../format.ts';
import { note, print, show } from '../output.ts';
import { refusedItem } from '../released-texts.ts';
import { writeSubmission } from '../submit-batch.ts';
import { isRefusal, Session, withOutcome } from './session.ts';
import { fitRequest, type Source } from './source.ts';
import { submitRuns } from './submit-runs.ts';

interface Flags extends ApiFlags {
  readonly detach?: true;
  readonly idempotencyKey?: string;
}

const ITEMS_PER_REQUEST = 5000;
const POLL_MS = 200;

export async function submitArray(shared: Submission, source: Source, flags: Flags): Promise<void> {
  const session = new Session(flags).protect();
  const fits =
    source.compact !== undefined ||
    (source.items.length <= MAX_ARRAY_ITEMS &&
      source.items.reduce((sum, item) => sum + Buffer.byteLength(item), 0) <= MAX_ARRAY_BYTES);
  if (!fits) {
    const reason = `an array holds at most ${MAX_ARRAY_ITEMS} items and ${MAX_ARRAY_BYTES / 1024 ** 2} MiB`;
    if (flags.detach || flags.idempotencyKey !== undefined)
      throw new CliError(
        EXIT.REFUSED,
        `--detach and --idempotency-key need an array, but ${reason}; nothing was submitted`,
      );
    note(`${reason}; submitting separate runs, without an array id`);
    return submitRuns(session, shared, source, flags);
  }
  const array = await upload(session, shared, source, flags.idempotencyKey ?? randomUUID());
  const { array_id: id, size } = array;
  await noteCanary(session, shared.function_name);
  if (flags.detach) return show(flags, array, () => [id]);
  note(`array ${id} accepted with ${plural(size, 'item')}`);
  const runIds: string[] = [];
  try {
    await followRuns(session, array, source, (ids) => (flags.json ? runIds.push(...ids) : print(ids)));
  } finally {
    if (flags.json) show(flags, { array_id: id, run_ids: runIds }, () => []);
  }
}

/**
 * Tells the user that an array runs only an alias's main version, and never the alias's canary version. The array is
 * already accepted, so a failed alias lookup is ignored.
 */
async function noteCanary({ client }: Session, reference: string): Promise<void> {
  const key = parseAlias(reference);
  if (key === null) return;
  const path = { name: key.functionName, alias: key.name };
  const alias = await client.get('/functions/{name}/aliases/{alias}', { path }).catch(() => null);
  if (alias?.canary)
    note(
      `an array runs one version: all items run ${key.functionName}@${alias.version}, and none the canary ${key.functionName}@${alias.canary.version}`,
    );
}

const withItems = (fields: object, items: readonly string[]): string =>
  `${JSON.stringify(fields).slice(0, -1)},"items":[${items.join()}]}`;

/** Creates the array and uploads its items. */
async function upload(
  session: Session,
  shared: Submission,
  { items, compact, label }: Source,
  key: string,
): Promise<ArrayStatus> {
  const chunkAt = (offset: number) => fitRequest(items.slice(offset, offset + ITEMS_PER_REQUEST));
  let sent = compact ? items.length : chunkAt(0).length;
  let array: ArrayStatus | undefined;
  try {
    const first = compact
      ? writeSubmission({ ...shared, range: compact.range }, compact.parameters)
      : withItems({ ...shared, size: items.length }, chunkAt(0));
    array = await session.ask((client) =>
      client.post('/arrays', { body: encodeJson(first), headers: repeatable(key) }),
    );
    const path = { array_id: array.array_id };
    while (sent < items.length) {
      const chunk = chunkAt(sent);
      const body = encodeJson(withItems({ offset: sent }, chunk));
      sent += chunk.length;
      array = await session.ask((client) => client.post('/arrays/{array_id}/items', { path, body }));
    }
    return array;
  } catch (error) {
    if (array?.uploaded === items.length)
      throw withOutcome(error, `an earlier command with this key submitted array ${array.array_id}`);
    if (session.isUnanswered && sent === items.length)
      throw withOutcome(
        error,
        `either all items were accepted or none: repeat the command with --idempotency-key ${key} to submit them exactly once`,
      );
    if (!isRefusal(error)) throw withOutcome(error, 'nothing was submitted');
    // If the deletion fails, the incomplete array expires by itself.
    if (array?.state === 'uploading')
      await session.client
        .delete('/arrays/{array_id}', { path: { array_id: array.array_id } })
        .catch(() => null);
    const item = refusedItem(error);
    const message = `${item === null ? error.message : label(item.index) + item.rest}; nothing was submitted`;
    // The exit code is 1 if a run was refused. If the whole request was refused, that error's exit
    // code is used.
    const isAboutRun = item !== null || error.exitCode === EXIT.NOT_FOUND;
    throw isAboutRun ? new CliError(EXIT.FAILED, message) : Object.assign(error, { message });
  }
}

/** Reports run ids in item order. An id is reported only once its run exists, so `--after` and `logs` can use it. */
async function followRuns(
  session: Session,
  { array_id: id, size }: ArrayStatus,
  { label }: Source,
  report: (ids: readonly string[]) => void,
): Promise<void> {
  const withoutRun: number[] = [];
  for (let offset = 0; offset < size && !session.isOutputClosed;) {
    const { items } = await session
      .ask((client) =>
        client.get('/arrays/{array_id}/items', { path: { array_id: id }, query: { offset, limit: 1000 } }),
      )
      .catch((error: unknown) => {
        throw withOutcome(
          error,
          `all ${size} items were accepted and will run: "fsched array cancel ${id}" stops them`,
        );
      });
    const pending = items.findIndex(({ state }) => state === 'pending');
    const ready = pending === -1 ? items : items.slice(0, pending);
    report(ready.flatMap((item) => item.run_id ?? []));
    withoutRun.push(...ready.flatMap((item) => (item.run_id === null ? item.index : [])));
    offset += ready.length;
    if (pending !== -1) await sleep(POLL_MS);
  }
  if (withoutRun[0] !== undefined)
    throw new CliError(
      EXIT.FAILED,
      `${withoutRun.length} of ${size} items ended without a run, the first at ${label(withoutRun[0])}; see "fsched array status ${id}"`,
    );
}
