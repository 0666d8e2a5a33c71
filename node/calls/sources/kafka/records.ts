/** Turns fetched Kafka records into the records of Lambda's events. Pure. */
import { isUtf8 } from 'node:buffer';
import type { KafkaRecord, RecordsBatch } from '@platformatic/kafka';
import { lenient } from '../../../../protocols/schema/event-filter.ts';
import { contentOf, type Message } from '../types.ts';

/** Bits of a record batch's attributes. */
const IS_LOG_APPEND_TIME = 1 << 3;
const IS_CONTROL = 1 << 5;

export interface FetchedRecord extends Pick<KafkaRecord, 'key' | 'value' | 'headers' | 'length'> {
  readonly offset: bigint;
  readonly timestamp: bigint;
  readonly timestampType: 'CREATE_TIME' | 'LOG_APPEND_TIME';
}

/** Returns the records from `from` on, and the offset of the next fetch. A batch may begin before `from`. */
export function recordsOf(
  batches: readonly RecordsBatch[],
  from: bigint,
): { readonly records: readonly FetchedRecord[]; readonly next: bigint } {
  const records: FetchedRecord[] = [];
  let next = from;
  for (const batch of batches) {
    const end = batch.firstOffset + BigInt(batch.lastOffsetDelta) + 1n;
    if (end > next) next = end;
    if (batch.attributes & IS_CONTROL) continue;
    const isAppendTime = (batch.attributes & IS_LOG_APPEND_TIME) !== 0;
    for (const { key, value, headers, length, offsetDelta, timestampDelta } of batch.records) {
      const offset = batch.firstOffset + BigInt(offsetDelta);
      const timestamp = isAppendTime ? batch.maxTimestamp : batch.firstTimestamp + timestampDelta;
      const timestampType = isAppendTime ? 'LOG_APPEND_TIME' : 'CREATE_TIME';
      if (offset >= from) records.push({ key, value, headers, length, offset, timestamp, timestampType });
    }
  }
  return { records, next };
}

interface Place {
  readonly topic: string;
  readonly partition: number;
  /** Lambda gives the bytes of a header from -128 to 127. */
  readonly hasSignedHeaders: boolean;
}

export function toMessage(record: FetchedRecord, { topic, partition, hasSignedHeaders }: Place): Message {
  const { key, value, timestampType } = record;
  const offset = Number(record.offset);
  const timestamp = Number(record.timestamp);
  const headers = record.headers.map(([name, bytes]) => ({
    [String(name ?? '')]: [...(hasSignedHeaders ? new Int8Array(bytes ?? []) : (bytes ?? []))],
  }));
  const orderKey = `${topic}-${partition}`;
  return {
    id: `${orderKey}-${offset}`,
    orderKey,
    json: JSON.stringify({
      topic,
      partition,
      offset,
      timestamp,
      timestampType,
      key: key?.toString('base64'),
      value: value?.toString('base64'),
      headers,
    }),
    fields: () => ({
      topic,
      partition,
      offset,
      timestamp,
      timestampType,
      key: key === null ? undefined : contentOf(String(key)),
      value: value === null ? undefined : lenient(isUtf8(value) ? contentOf(String(value)) : undefined),
    }),
  };
}
