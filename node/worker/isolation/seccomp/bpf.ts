/**
 * Assembles classic BPF for seccomp(2), from labelled statements to an array of `struct sock_filter` (linux/filter.h,
 * linux/bpf_common.h). Pure.
 */

/** One step of a filter, which inspects `struct seccomp_data` and returns an action for the system call. */
export type Statement =
  | { readonly kind: 'label'; readonly name: string }
  /** Loads the 32-bit word at this offset. */
  | { readonly kind: 'load'; readonly offset: number }
  /** Jumps to a label if the word equals the value, exceeds it, or shares a bit with it. Otherwise falls through. */
  | { readonly kind: 'equal' | 'above' | 'anyBit'; readonly value: number; readonly to: string }
  | { readonly kind: 'goto'; readonly to: string }
  /** Returns a seccomp action. */
  | { readonly kind: 'return'; readonly value: number };

/** BPF_LD | BPF_W | BPF_ABS, BPF_JMP | BPF_JEQ, JGT, JSET and JA | BPF_K, BPF_RET | BPF_K. */
const CODES = { load: 0x20, equal: 0x15, above: 0x25, anyBit: 0x45, goto: 0x05, return: 0x06 } as const;
const INSTRUCTION_BYTES = 8;
/** The offset of a conditional jump has eight bits. */
const MAX_JUMP = 255;
/** BPF_MAXINSNS. */
const MAX_INSTRUCTIONS = 4096;

/**
 * Encodes the statements as BPF instructions.
 * @throws RangeError if a jump goes backwards, to a missing label or too far, which the kernel would also reject
 */
export function assemble(statements: readonly Statement[]): Uint8Array {
  const instructions = statements.filter(({ kind }) => kind !== 'label');
  if (instructions.length > MAX_INSTRUCTIONS)
    throw new RangeError(`more than ${MAX_INSTRUCTIONS} instructions`);
  const offsets = labelOffsetsOf(statements);
  const bytes = new Uint8Array(instructions.length * INSTRUCTION_BYTES);
  const view = new DataView(bytes.buffer);
  for (const [at, statement] of instructions.entries()) {
    if (statement.kind === 'label') continue;
    const distance = 'to' in statement ? distanceTo(statement.to, at, offsets) : 0;
    const conditional = statement.kind !== 'goto';
    if (conditional && distance > MAX_JUMP) throw new RangeError(`a jump over ${distance} instructions`);
    const offset = at * INSTRUCTION_BYTES;
    // Both supported architectures are little-endian.
    view.setUint16(offset, CODES[statement.kind], true);
    view.setUint8(offset + 2, conditional ? distance : 0);
    view.setUint32(offset + 4, operandOf(statement, distance), true);
  }
  return bytes;
}

function labelOffsetsOf(statements: readonly Statement[]): ReadonlyMap<string, number> {
  const offsets = new Map<string, number>();
  let at = 0;
  for (const statement of statements) {
    if (statement.kind !== 'label') at++;
    else if (offsets.has(statement.name)) throw new RangeError(`two places are called ${statement.name}`);
    else offsets.set(statement.name, at);
  }
  return offsets;
}

function distanceTo(label: string, from: number, offsets: ReadonlyMap<string, number>): number {
  const distance = (offsets.get(label) ?? Number.NEGATIVE_INFINITY) - from - 1;
  if (distance < 0) throw new RangeError(`no way leads to ${label}`);
  return distance;
}

function operandOf(statement: Exclude<Statement, { readonly kind: 'label' }>, distance: number): number {
  if (statement.kind === 'load') return statement.offset;
  return statement.kind === 'goto' ? distance : statement.value;
}
