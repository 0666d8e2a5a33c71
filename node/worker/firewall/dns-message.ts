/**
 * Reads what the name server needs from DNS messages (RFC 1035, section 4.1). A tenant writes both the queries and the
 * zones that answer them, so no compression pointer is followed, and the work is linear in the size. A general decoder
 * expands each name, which takes hundreds of milliseconds for one packet. Pure.
 */

export const HEADER_BYTES = 12;
/** The longest name takes 271 bytes, and RFC 8467 pads queries to a multiple of 128. */
export const MAX_QUERY_BYTES = 512;
/** Each address of an answer is checked and added to the table in one step. */
export const MAX_ANSWER_ADDRESSES = 256;
export const RCODES = { formatError: 1, serverFailure: 2 } as const;

const MAX_LABEL_BYTES = 63;
const POINTER = 0xc0;
/** The offsets of the header's fields. */
const AT = { flags: 2, questions: 4, answers: 6, authorities: 8, additionals: 10 };
const FLAGS = { response: 0x8000, opcode: 0x7800, recursionDesired: 0x100, recursionAvailable: 0x80 };
/** The bytes that follow the name: type and class, and in a record also the TTL and the length of the data. */
const FIXED_BYTES = { question: 4, record: 10 };
const TYPES = { a: 1, aaaa: 28, opt: 41 };
const INTERNET = 1;

export interface Query {
  /** In lower case. Null if no rule may match: the class is not the Internet's, or a label contains a dot. */
  readonly name: string | null;
  /** The offset after the question. */
  readonly questionEnd: number;
}

/** Whether the message has a header that asks for a reply. */
export const isRequest = (message: Buffer): boolean =>
  message.length >= HEADER_BYTES && (message.readUInt16BE(AT.flags) & FLAGS.response) === 0;

/** Returns null unless the message is a standard query with one question, and at most an EDNS record after it. */
export function readQuery(message: Buffer): Query | null {
  if (message.length > MAX_QUERY_BYTES || !isRequest(message)) return null;
  const field = (name: keyof typeof AT): number => message.readUInt16BE(AT[name]);
  if ((field('flags') & FLAGS.opcode) !== 0 || field('questions') !== 1) return null;
  if (field('answers') + field('authorities') > 0 || field('additionals') > 1) return null;
  const labels: string[] = [];
  let at = HEADER_BYTES;
  for (let length = message[at]; length !== 0; length = message[at]) {
    if (length === undefined || length > MAX_LABEL_BYTES) return null;
    // As UTF-8, the Kelvin sign would become a "k" in lower case, and pass for another name.
    labels.push(message.toString('latin1', at + 1, at + 1 + length));
    at += 1 + length;
  }
  const questionEnd = at + 1 + FIXED_BYTES.question;
  if (questionEnd > message.length) return null;
  if (field('additionals') === 1 && recordAt(message, questionEnd)?.type !== TYPES.opt) return null;
  const isPlain =
    message.readUInt16BE(questionEnd - 2) === INTERNET && !labels.some((each) => each.includes('.'));
  return { name: isPlain ? labels.join('.').toLowerCase() : null, questionEnd };
}

/** The reply to a request, with its first `end` bytes: the header, or the question too. */
export function failureOf(request: Buffer, rcode: number, end = HEADER_BYTES): Buffer {
  const reply = Buffer.from(request.subarray(0, end)).fill(0, AT.questions, HEADER_BYTES);
  const echoed = request.readUInt16BE(AT.flags) & (FLAGS.opcode | FLAGS.recursionDesired);
  reply.writeUInt16BE(FLAGS.response | FLAGS.recursionAvailable | echoed | rcode, AT.flags);
  reply.writeUInt16BE(Number(end > HEADER_BYTES), AT.questions);
  return reply;
}

export interface Answer {
  /** What the process gets. It ends before the first address that exceeds MAX_ANSWER_ADDRESSES. */
  readonly reply: Buffer;
  readonly addresses: readonly string[];
  /** The longest TTL of the addresses. */
  readonly ttlMs: number;
}

/** Reads the answer section up to its first damaged record. Precondition: the reply has a whole header. */
export function readAnswer(reply: Buffer): Answer {
  const addresses: string[] = [];
  let ttlMs = 0;
  const count = reply.readUInt16BE(AT.questions) === 1 ? reply.readUInt16BE(AT.answers) : 0;
  let at = endOfName(reply, HEADER_BYTES) + FIXED_BYTES.question;
  for (let index = 0; index < count; index++) {
    const record = recordAt(reply, at);
    if (record === null) break;
    const address = addressIn(reply, record);
    if (address !== null) {
      if (addresses.length === MAX_ANSWER_ADDRESSES)
        return { reply: cut(reply, at, index), addresses, ttlMs };
      addresses.push(address);
      ttlMs = Math.max(ttlMs, 1000 * record.ttl);
    }
    at = record.end;
  }
  return { reply, addresses, ttlMs };
}

/** Pointers lead only backwards, so the first records stay valid without the rest. */
function cut(reply: Buffer, end: number, answers: number): Buffer {
  const start = Buffer.from(reply.subarray(0, end)).fill(0, AT.authorities, HEADER_BYTES);
  start.writeUInt16BE(answers, AT.answers);
  return start;
}

/** Returns Infinity for a damaged name. */
function endOfName(message: Buffer, start: number): number {
  for (let at = start; ;) {
    const length = message[at];
    if (length === 0) return at + 1;
    if (length !== undefined && length >= POINTER) return at + 2;
    if (length === undefined || length > MAX_LABEL_BYTES) return Number.POSITIVE_INFINITY;
    at += 1 + length;
  }
}

interface ResourceRecord {
  readonly type: number;
  /** In seconds. */
  readonly ttl: number;
  /** The offsets of the data. */
  readonly start: number;
  readonly end: number;
}

function recordAt(message: Buffer, offset: number): ResourceRecord | null {
  const at = endOfName(message, offset);
  const start = at + FIXED_BYTES.record;
  if (start > message.length) return null;
  const end = start + message.readUInt16BE(start - 2);
  if (end > message.length) return null;
  return { type: message.readUInt16BE(at), ttl: message.readUInt32BE(at + 4), start, end };
}

function addressIn(message: Buffer, { type, start, end }: ResourceRecord): string | null {
  if (type === TYPES.a && end - start === 4) return message.subarray(start, end).join('.');
  if (type !== TYPES.aaaa || end - start !== 16) return null;
  return message.toString('hex', start, end).replace(/.{4}(?!$)/g, '$&:');
}
