/** The function that the tests of Lambda's management API create. */
import { execFileSync } from 'node:child_process';

export const ROLE = 'arn:aws:iam::123456789012:role/unused';

/** The Lambda runtime name for the system's Python. Terraform's provider refuses versions that Lambda lacks yet. */
export const RUNTIME = execFileSync('/usr/bin/python3', ['--version'], { encoding: 'utf8' }).replace(
  /^Python (\d+\.\d+).*/s,
  'python$1',
);

export const codeOf = (edition: string): string => `
import os, time
def handler(event, context):
    time.sleep(event.get("sleep", 0))
    return {"edition": "${edition}", "word": os.environ.get("WORD")}
`;
