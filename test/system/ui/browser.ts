/** Drives an installed browser, and collects the page errors that fail a test. */
import { execFileSync } from 'node:child_process';
import axe from 'axe-core';
import { type Browser, chromium, type Page } from 'playwright-core';
import { HANG_MS } from '../../support/eventually.ts';

const NAMES = ['chromium', 'chromium-browser', 'google-chrome'];

function findChromium(): string | null {
  for (const name of NAMES) {
    try {
      return execFileSync('sh', ['-c', 'command -v "$0"', name], { encoding: 'utf8' }).trim();
    } catch {
      // Try the next candidate.
    }
  }
  return null;
}

const executablePath = findChromium();
/** The reason to skip tests that need a browser, or false if one is installed. */
export const WITHOUT_BROWSER: string | false =
  executablePath === null && 'no browser here (apt-get install chromium)';

/** Launches Chromium without its sandbox, because tests run as root or as users who may not create a sandbox. */
export const launchBrowser = (): Promise<Browser> =>
  chromium.launch({ executablePath: executablePath ?? '', args: ['--no-sandbox'] });

export interface Visit {
  readonly page: Page;
  /** Script errors and content security policy violations. */
  readonly complaints: readonly string[];
}

/** Opens the page as if through a proxy, so that even the local user must give a token. */
export async function visit(browser: Browser, url: string, token: string): Promise<Visit> {
  const context = await browser.newContext({ extraHTTPHeaders: { 'x-forwarded-for': '192.0.2.1' } });
  context.setDefaultTimeout(HANG_MS);
  const page = await context.newPage();
  const complaints: string[] = [];
  page.on('pageerror', (error) => complaints.push(String(error.stack)));
  page.on('console', (message) => {
    // Failed requests are not errors here, because the page itself reports refusals and an unreachable node.
    if (message.type() === 'error' && !message.text().startsWith('Failed to load resource'))
      complaints.push(message.text());
  });
  await page.goto(url);
  await page.getByLabel('API token').fill(token);
  await page.getByRole('button', { name: 'Sign in' }).click();
  await page.getByRole('navigation', { name: 'Views' }).waitFor();
  return { page, complaints };
}

/** Opens a tab of the function that is shown. */
export const openTab = (page: Page, name: string): Promise<void> =>
  page.getByRole('navigation', { name: 'Function' }).getByRole('link', { name }).click();

/** Returns the page's serious accessibility violations and their locations. */
export async function barriers(page: Page): Promise<readonly string[]> {
  // axe is injected through the debugger, because the content security policy blocks other scripts.
  await page.evaluate(axe.source);
  return page.evaluate(
    `axe.run(document).then(({ violations }) => violations
      .filter(({ impact }) => impact === 'serious' || impact === 'critical')
      .map(({ id, nodes }) => id + ': ' + nodes.slice(0, 3).map(({ target, failureSummary }) => target + ' ' + failureSummary).join('; ')))`,
  );
}

/** Whether the page needs no sideways scrolling on a phone. Restores the size of the window. */
export async function fitsPhone(page: Page): Promise<boolean> {
  const before = page.viewportSize();
  await page.setViewportSize({ width: 360, height: 700 });
  const fits = await page.evaluate<boolean>('document.documentElement.scrollWidth <= innerWidth');
  if (before !== null) await page.setViewportSize(before);
  return fits;
}
