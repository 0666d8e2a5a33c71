/**
 * Whether all of `text` matches the pattern. "*" matches any text, and `anyOne`, if given, matches one character. Glob
 * libraries compile to regular expressions, which a tenant's pattern could make backtrack for a long time.
 */
export function matchesWildcard(pattern: string, text: string, anyOne?: '?'): boolean {
  const [first = '', ...pieces] = pattern.split('*');
  const last = pieces.pop();
  if (!fitsAt(first, text, 0, anyOne)) return false;
  if (last === undefined) return first.length === text.length;
  let at = first.length;
  for (const piece of pieces) {
    const found = indexOf(piece, text, at, anyOne);
    if (found < 0) return false;
    at = found + piece.length;
  }
  return text.length - last.length >= at && fitsAt(last, text, text.length - last.length, anyOne);
}

function indexOf(piece: string, text: string, from: number, anyOne?: '?'): number {
  if (anyOne === undefined || !piece.includes(anyOne)) return text.indexOf(piece, from);
  for (let at = from; at + piece.length <= text.length; at++) if (fitsAt(piece, text, at, anyOne)) return at;
  return -1;
}

function fitsAt(piece: string, text: string, at: number, anyOne?: '?'): boolean {
  if (at + piece.length > text.length) return false;
  for (let index = 0; index < piece.length; index++)
    if (piece[index] !== anyOne && piece[index] !== text[at + index]) return false;
  return true;
}
