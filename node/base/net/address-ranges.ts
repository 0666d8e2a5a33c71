/** Arithmetic on IP addresses and CIDR ranges. A range never contains an address of the other IP version. */
import { isIP, SocketAddress } from 'node:net';
import { parseNetwork } from './dial-rules.ts';

interface Range {
  readonly text: string;
  readonly bits: 32 | 128;
  readonly first: bigint;
  /** The number of bits after the prefix. */
  readonly hostBits: number;
}

/** The most host bits of a range that stands for one machine: /16 in IPv4, and /32 in IPv6. */
const MACHINE_HOST_BITS = { 32: 16, 128: 96 } as const;

/** Returns the one spelling of an IP address. The kernel sends to an IPv4-mapped address over IPv4. */
export function canonicalAddress(written: string): string {
  if (isIP(written) !== 6) return written;
  const { address } = new SocketAddress({ address: written.replace(/%.*$/, ''), family: 'ipv6' });
  return address.replace(/^::ffff:(?=\d+\.)/, '');
}

function numberOf(address: string): bigint {
  if (!address.includes(':')) return address.split('.').reduce((sum, part) => (sum << 8n) + BigInt(part), 0n);
  // A URL's host has no dotted part.
  const [head = [], tail = []] = new URL(`http://[${address}]`).hostname
    .slice(1, -1)
    .split('::')
    .map((half) => half.split(':').filter(Boolean));
  const groups = [...head, ...Array<string>(8 - head.length - tail.length).fill('0'), ...tail];
  return groups.reduce((sum, group) => (sum << 16n) + BigInt(`0x${group}`), 0n);
}

/** The number of bits up to the last one that is set. */
export const significantBits = (address: string): number =>
  numberOf(address)
    .toString(2)
    .padStart(isIP(address) === 4 ? 32 : 128, '0')
    .lastIndexOf('1') + 1;

function rangeAround(address: bigint, bits: Range['bits'], hostBits: number): Range {
  const first = (address >> BigInt(hostBits)) << BigInt(hostBits);
  const hex = first.toString(16).padStart(bits / 4, '0');
  const start =
    bits === 32
      ? Buffer.from(hex, 'hex').join('.')
      : new URL(`http://[${hex.replace(/.{4}(?!$)/g, '$&:')}]`).hostname.slice(1, -1);
  return { text: hostBits === 0 ? start : `${start}/${bits - hostBits}`, bits, first, hostBits };
}

function parseRange(text: string): Range | null {
  const network = parseNetwork(canonicalAddress(text));
  if (network === null) return null;
  const bits = network.family === 'ipv4' ? 32 : 128;
  return rangeAround(numberOf(network.address), bits, bits - network.prefix);
}

const parseAll = (texts: readonly string[]): Range[] => texts.flatMap((text) => parseRange(text) ?? []);

function overlap(left: Range, right: Range): boolean {
  const hostBits = BigInt(Math.max(left.hostBits, right.hostBits));
  return left.bits === right.bits && left.first >> hostBits === right.first >> hostBits;
}

function withoutNested(ranges: readonly Range[]): Range[] {
  const sorted = ranges.toSorted(
    (left, right) =>
      left.bits - right.bits || Number(left.first - right.first) || right.hostBits - left.hostBits,
  );
  const kept: Range[] = [];
  for (const range of sorted) {
    const last = kept.at(-1);
    if (last === undefined || !overlap(last, range)) kept.push(range);
  }
  return kept;
}

/** Returns a test of whether an address or a range has an address in common with `texts`. Other text matches nothing. */
export function overlapsWith(texts: readonly string[]): (text: string) => boolean {
  const ranges = parseAll(texts);
  return (text) => parseAll([text]).some((range) => ranges.some((other) => overlap(range, other)));
}

/** Sorts addresses and ranges, in one spelling. It omits those within another, and all other text. */
export const outermost = (texts: readonly string[]): string[] =>
  withoutNested(parseAll(texts)).map(({ text }) => text);

/** Whether `covering` could have returned this text. */
export function isMachineRange(text: string): boolean {
  const range = parseRange(text);
  return range?.text === text && range.hostBits <= MACHINE_HOST_BITS[range.bits];
}

/**
 * Like `outermost`, but joins the closest neighbours into ranges until at most `max` remain. More remain if a range
 * would be too wide for one machine.
 */
export function covering(texts: readonly string[], max: number): string[] {
  const ranges = withoutNested(parseAll(texts));
  const joins = ranges.flatMap(({ bits, first }, index) => {
    const next = ranges[index + 1];
    if (next?.bits !== bits) return [];
    const hostBits = (first ^ next.first).toString(2).length;
    return hostBits <= MACHINE_HOST_BITS[bits] ? [rangeAround(first, bits, hostBits)] : [];
  });
  const excess = Math.max(0, ranges.length - max);
  const closest = joins.sort((left, right) => left.hostBits - right.hostBits).slice(0, excess);
  return withoutNested([...ranges, ...closest]).map(({ text }) => text);
}
