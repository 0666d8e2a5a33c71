/** A real browser, where one is installed, that fails the test for what a page complains of. */
import { execFileSync } from 'node:child_process';
import axe from 'axe-core';
import { type Browser, chromium, type Page } from 'playwright-core';
import { HANG_MS } from '../support/eventually.ts';

const NAMES = ['chromium', 'chromium-browser', 'google-chrome'];

function findChromium(): string | null {
  for (const name of NAMES) {
    try {
      return execFileSync('sh', ['-c', 'command -v "$0"', name], { encoding: 'utf8' }).trim();
    } catch {
      // The next, then.
    }
  }
  return null;
}

const executablePath = findChromium();
/** For `skip`. */
export const WITHOUT_BROWSER: string | false =
  executablePath === null && 'no browser here (apt-get install chromium)';

/** Tests run as root, and under users whom the kernel lets make no sandbox. */
export const launchBrowser = (): Promise<Browser> =>
  chromium.launch({ executablePath: executablePath ?? '', args: ['--no-sandbox'] });

export interface Visit {
  readonly page: Page;
  /** Scripts that failed, and what the policy of the page has forbidden. */
  readonly complaints: readonly string[];
}

/** As through a proxy, so that whoever runs the tests is asked for a token. */
export async function visit(browser: Browser, url: string, token: string): Promise<Visit> {
  const context = await browser.newContext({ extraHTTPHeaders: { 'x-forwarded-for': '192.0.2.1' } });
  context.setDefaultTimeout(HANG_MS);
  const page = await context.newPage();
  const complaints: string[] = [];
  page.on('pageerror', (error) => complaints.push(String(error.stack)));
  page.on('console', (message) => {
    // What a node refuses, and that it is away, the page tells by itself.
    if (message.type() === 'error' && !message.text().startsWith('Failed to load resource'))
      complaints.push(message.text());
  });
  await page.goto(url);
  await page.getByLabel('API token').fill(token);
  await page.getByRole('button', { name: 'Sign in' }).click();
  await page.getByRole('navigation').waitFor();
  return { page, complaints };
}

/** Rules of accessibility that the page breaks seriously, with where. */
export async function barriers(page: Page): Promise<readonly string[]> {
  // By the debugger: the policy of the page lets no other script in.
  await page.evaluate(axe.source);
  return page.evaluate(
    `axe.run(document).then(({ violations }) => violations
      .filter(({ impact }) => impact === 'serious' || impact === 'critical')
      .map(({ id, nodes }) => id + ': ' + nodes.slice(0, 3).map(({ target, failureSummary }) => target + ' ' + failureSummary).join('; ')))`,
  );
}
