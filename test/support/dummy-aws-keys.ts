import type { TestContext } from 'node:test';

/** Returns this process's variables, in which the AWS SDK finds only dummy credentials and no metadata service. */
export const withDummyKeys = (): NodeJS.ProcessEnv => ({
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('AWS_'))),
  AWS_ACCESS_KEY_ID: 'key',
  AWS_SECRET_ACCESS_KEY: 'secret',
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_CONFIG_FILE: '/dev/null',
  AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
});

/** Uses the dummy credentials until the test ends. */
export function useDummyKeys(t: TestContext): void {
  const { env } = process;
  process.env = withDummyKeys();
  t.after(() => {
    process.env = env;
  });
}
