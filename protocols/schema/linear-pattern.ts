import { setFlagsFromString } from 'node:v8';

let isEnabled = false;

/**
 * Compiles a user's regular expression for V8's non-backtracking engine, so that matching takes time linear in the
 * input. The result matches only whole strings. Returns null if the pattern is invalid or needs backtracking.
 */
export function linearPattern(source: string): RegExp | null {
  if (!isEnabled) setFlagsFromString('--enable-experimental-regexp-engine');
  isEnabled = true;
  try {
    // Compile it alone first, so that unbalanced parentheses cannot escape the anchors.
    return new RegExp(`^(?:${new RegExp(source).source})$`, LINEAR);
  } catch {
    return null;
  }
}

const LINEAR: string = 'l';
