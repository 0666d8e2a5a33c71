/** Finds the major version of the Serverless Framework that a file is written for. */
import intersects from 'semver/ranges/intersects.js';
import validRange from 'semver/ranges/valid.js';
import { parseJson } from '../../../protocols/input/text.ts';
import { type Data, fieldOf, isList, isScalar, textOf } from '../reading/document.ts';
import type { Inputs } from '../reading/reading.ts';
import { textAt } from './files.ts';

/** Returns 3 for any earlier version too, and undefined if neither the file nor package.json rules one out. */
export function versionOf(document: Data, inputs: Inputs): 3 | 4 | undefined {
  const useDotenv = fieldOf(document, 'useDotenv');
  const hasNewKeys =
    ['stages', 'build', 'licenseKey', 'state'].some((key) => fieldOf(document, key) != null) ||
    isList(useDotenv) ||
    (typeof useDotenv === 'string' && !/^(?:\$\{.*\}|true|false)$/.test(useDotenv));
  return majorOf(fieldOf(document, 'frameworkVersion')) ?? (hasNewKeys ? 4 : installedMajor(inputs));
}

function majorOf(written: Data): 3 | 4 | undefined {
  const range = isScalar(written) ? validRange(textOf(written)) : null;
  if (range === null) return undefined;
  if (!intersects(range, '>=4.0.0')) return 3;
  return intersects(range, '<4.0.0-0') ? undefined : 4;
}

function installedMajor(inputs: Inputs): 3 | 4 | undefined {
  const json = parseJson(textAt(inputs, 'package.json') ?? '');
  const declared = (key: string) =>
    fieldOf(fieldOf(json.ok ? (json.value.value as Data) : null, key), 'serverless');
  return majorOf(declared('devDependencies') ?? declared('dependencies'));
}
