/** Small C programs whose run time depends on the cache size in a known manner. They are compiled on demand. */
import { execFileSync } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const COMPILER = 'cc';

const body = (code: string): string =>
  `#include <stdio.h>\n#include <stdlib.h>\nint main(int argc, char **argv) {\n  long size = atol(argv[argc - 1]), sum = 0;\n${code}\n  printf("%ld\\n", sum);\n  return 0;\n}\n`;

/** The C sources by name. Each program takes its SIZE as its last argument. */
export const PROGRAMS = {
  /** Cycles through SIZE KiB. Under LRU it either always hits or always misses. */
  sweep: body(`  long lines = size * 16;
  char *data = calloc(lines, 64);
  for (int round = 0; round < 12; round++)
    for (long i = 0; i < lines; i++) sum += data[i * 64]++;`),
  /** Multiplies two SIZE x SIZE matrices of doubles, traversing one of them once per row of the other. */
  matrix:
    body(`  double *a = malloc(8 * size * size), *b = malloc(8 * size * size), *c = calloc(size * size, 8);
  for (long i = 0; i < size * size; i++) { a[i] = i % 7; b[i] = i % 5; }
  for (long i = 0; i < size; i++)
    for (long k = 0; k < size; k++)
      for (long j = 0; j < size; j++) c[i * size + j] += a[i * size + k] * b[k * size + j];
  for (long i = 0; i < size * size; i++) sum += (long)c[i];`),
  /** Reads random locations in SIZE KiB, so each additional cache way holds the same additional share of the data. */
  random: body(`  long lines = size * 16;
  char *data = calloc(lines, 64);
  unsigned long state = 88172645463325252ul;
  for (long i = 0; i < 400000; i++) {
    state ^= state << 13; state ^= state >> 7; state ^= state << 17;
    sum += data[(state % lines) * 64]++;
  }`),
  /** Runs normally on its own, but executes an undefined instruction under valgrind. */
  illegal: body(`  if (getenv("VALGRIND_LIB")) __asm__(".long 0x00000b0f");`),
  /** Uses almost no memory. */
  arithmetic: body(`  for (long i = 0; i < size; i++) sum = sum * 31 + i;`),
} as const;

/** Compiles `source` with `command`, and returns the path of the executable. */
export function compile(source: string, folder: string, command: readonly string[] = [COMPILER]): string {
  const name = Object.entries(PROGRAMS).find(([, text]) => text === source)?.[0] ?? 'program';
  const binary = join(folder, name);
  if (existsSync(binary)) return binary;
  writeFileSync(`${binary}.c`, source);
  const [compiler = '', ...flags] = command;
  execFileSync(compiler, [...flags, '-O1', '-o', binary, `${binary}.c`]);
  return binary;
}

/** Returns a reason to skip tests that need a compiler and valgrind, or false if both are installed. */
export function missingTools(): string | false {
  for (const tool of [COMPILER, 'valgrind']) {
    try {
      execFileSync(tool, ['--version'], { stdio: 'ignore' });
    } catch {
      return `${tool} is not installed`;
    }
  }
  return false;
}
