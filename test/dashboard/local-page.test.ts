/** The dashboard in Chromium: `belt dashboard` on a real `local` swarm, and a simulated cluster for services. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';

import { startServer } from '../../src/operations/dashboard/http/server.ts';
import { CrashSite } from '../crash/crash.ts';
import { card, launchBrowser, openPage, skipsBrowser } from './browser.ts';
import { SECRET, SimulatedCluster } from './simulated-cluster.ts';
import { SOURCE_MAIN } from '../program.ts';

const MARKUP = '<img/src=x/onerror=alert(1)><b>bold</b>';
const WAIT = { timeout: 45_000 };
const textOf = (locator) => expect.poll(() => locator.innerText(), WAIT);

let browser;
beforeAll(async () => {
  if (!skipsBrowser) browser = await launchBrowser();
});
afterAll(() => browser?.close());

describe.skipIf(skipsBrowser)('on a local swarm', { timeout: 120_000 }, () => {
  let site, dashboard, url, page, errors, leader;
  const open = (view) => page.goto(`${new URL(url).origin}/#/${view}`);

  beforeAll(async () => {
    site = new CrashSite();
    await site.done('create 512mb mg[0:2] node1 --region a,b,c');
    await site.done('swarm form 3/3 mg[0:2]');
    await site.done('swarm join mg0 node1');
    await site.done(`swarm label node1 note=${MARKUP}`);
    await site.done('create 512mb spare --region a');
    await site.done('backup create');
    const [program, opened] = ['browser', 'opened'].map((name) => path.join(site.folder, name));
    writeFileSync(program, '#!/bin/sh\necho "$1" > opening && mv opening opened\n', { mode: 0o755 });
    dashboard = spawn(process.execPath, [SOURCE_MAIN, 'dashboard'], {
      cwd: site.folder,
      env: { ...site.env, BROWSER: program },
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    [url] = await once(createInterface(dashboard.stdout), 'line');
    await vi.waitUntil(() => existsSync(opened), WAIT);
    const oneTimeUrl = readFileSync(opened, 'utf8').trim();
    expect(oneTimeUrl).not.toContain(url.split('#token=')[1]);
    ({ page, errors } = await openPage(browser, oneTimeUrl));
  }, 180_000);

  afterAll(async () => {
    dashboard?.kill();
    await site?.end();
  });

  test('opens in the browser, and shows the quorum, the datacenters and the load', async () => {
    await textOf(card(page, 'Quorum')).toMatch(
      /3 of 3 managers\s+1 manager can fail\s+Leader: mg\d\s+One datacenter can fail: local:a, local:b, local:c/,
    );
    await textOf(card(page, 'Last backup')).toMatch(/\d+[sm] ago/);
    await textOf(card(page, 'Nodes')).toContain('4 of 4 up');
    await textOf(card(page, 'Datacenters')).toMatch(/local:a[\s\S]*local:b[\s\S]*local:c/);
    await textOf(card(page, 'CPU')).toMatch(/\d% of all cores/);
    expect(page.url()).toMatch(/\/#\/$/);
  });

  test('shows nothing without the token, until the printed URL is opened', async () => {
    const anonymous = (await openPage(browser, `${new URL(url).origin}/#/nodes`)).page;
    await textOf(anonymous.locator('body')).toContain('requires a valid token');
    await anonymous.goto(url);
    await textOf(anonymous.locator('body')).toContain('Quorum');
    await anonymous.close();
  });

  test('renders a label with markup as text', async () => {
    await open('nodes/node1');
    await textOf(card(page, 'Details')).toContain(`note=${MARKUP}`);
    expect(await card(page, 'Details').locator('img, b').count()).toBe(0);
  });

  test('shows a killed leader, with the command that recovers it', async () => {
    await open('');
    leader = await vi.waitUntil(
      async () => JSON.parse((await site.belt(['swarm', 'status', '--json'])).stdout || '{}').leader,
      WAIT,
    );
    await site.done(`kill --force ${leader}`);
    await textOf(card(page, 'Problems')).toMatch(new RegExp(`Manager ${leader} is unreachable[^]*belt recover`));
    await textOf(card(page, 'Quorum')).toMatch(/2 of 3 managers\s+One failure loses quorum/);
    await expect.poll(() => page.title(), WAIT).toMatch(/^\(\d+\) default/);
    await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);
    await page.getByRole('button', { name: 'Copy: belt recover' }).first().click();
    await expect.poll(() => page.evaluate(() => navigator.clipboard.readText()), WAIT).toBe('belt recover');
  });

  test('survives lost quorum, marks stale data, and recovers', async () => {
    await site.done(`kill --force ${leader === 'mg0' ? 'mg1' : 'mg0'}`);
    await textOf(card(page, 'Problems')).toMatch(/lost quorum: mg\S+ are powered off\.\s+1 of 3 managers/);
    await textOf(page.locator('h1')).toBe('The cluster has 1 problem');
    expect(await card(page, 'Problems').locator('code').allTextContents()).toEqual(['belt recover']);
    await textOf(card(page, 'Last backup')).toMatch(/May be outdated\s+\d+[sm] ago/);
    await textOf(card(page, 'Nodes')).toContain('2 of 4 up');

    await open('data');
    await textOf(card(page, 'Backups')).toContain('complete');
    await open('journal?q=kill');
    await textOf(card(page, 'Recent operations')).toMatch(/May be outdated([\s\S]*belt kill mg\d[\s\S]*?done){2}/);
    const journal = await site.belt(['swarm', 'journal']);
    expect(journal.stdout).toMatch(/belt backup create([\s\S]*belt kill +mg\d +done){2}/);
    expect(journal.stdout).toMatch(/belt create +mg\[0:2\],node1 [\s\S]*belt swarm form +mg\[0:2\] +done/);
    expect(journal.stdout).toMatch(/label +node1 +done .* set note=/);
    expect(journal.stderr).toContain('may be incomplete');

    await open('nodes');
    await page.reload();
    await textOf(card(page, 'All nodes')).toMatch(/Stale[\s\S]*node1\s+responding[\s\S]*spare\s+unjoined\s+machine/);

    await site.done('start mg[0:2]');
    await open('');
    await textOf(card(page, 'Quorum')).toContain('3 of 3 managers');
    await textOf(card(page, 'Recent changes')).toContain('Resolved: The swarm has lost quorum');
    await expect.poll(() => card(page, 'Nodes').locator('.stale').count(), WAIT).toBe(0);
    await textOf(card(page, 'Nodes')).toContain('4 of 4 up');
  });

  test('exits with 0 at Ctrl-C, and the page keeps the last state', async () => {
    dashboard.kill('SIGINT');
    expect(await once(dashboard, 'exit')).toEqual([0, null]);
    await textOf(page.getByRole('alert')).toContain('Disconnected');
    await textOf(card(page, 'Nodes')).toMatch(/Stale[\s\S]*of 4 up/);
    expect(errors).toEqual([]);
  });
});

describe.skipIf(skipsBrowser)('on a simulated cluster of 300 nodes', { timeout: 90_000 }, () => {
  const cluster = new SimulatedCluster({ workers: 297, services: 10, replicas: 30 });
  const stop = new AbortController();
  let url, page, errors;
  const open = (view) => page.goto(`${new URL(url).origin}/#/${view}`);

  beforeAll(async () => {
    cluster.failing.set('shop_api', MARKUP);
    cluster.logText = (line) => `\u001b[31mline ${line}\u001b[0m ${MARKUP}`;
    ({ url } = await startServer(cluster, { port: 0, signal: stop.signal, redact: (text) => text }));
    ({ page, errors } = await openPage(browser, url, { colorScheme: 'light' }));
    await page.locator('nav').waitFor();
  });
  afterAll(() => stop.abort());

  test('opens on the applications, with the unhealthy one first', async () => {
    await textOf(card(page, 'Applications')).toMatch(
      /shop\s+https:\/\/shop.example.com\s+1 of 5 failed\s+#14 .* ago\s+2h.* ago\s+billing[\s\S]*#13 .* ago\s+#14 rolled back\s+No volumes/,
    );
    await textOf(card(page, 'Recent changes')).toContain('stack deploy billing: failed');
    await textOf(card(page, 'Fullest disk')).toMatch(/\d+% used/);
  });

  test('the keyboard opens views, filters and switches the theme', async () => {
    await page.keyboard.press('3');
    await textOf(card(page, 'shop')).toMatch(/Release 14[\s\S]*shop_api[\s\S]*failed\s+0\/30/);
    await textOf(card(page, 'shop')).toContain(MARKUP);
    await page.keyboard.press('f');
    await page.keyboard.type('billing');
    await card(page, 'shop').waitFor({ state: 'detached' });
    expect(page.url()).toMatch(/#\/services\?q=billing$/);
    await page.keyboard.press('Escape');
    await page.keyboard.press('t');
    expect(await page.locator('html').getAttribute('data-theme')).toBe('dark');
    await page.keyboard.press('4');
    await textOf(card(page, 'Recent operations')).toMatch(/drain web2\s+Timed out waiting for job batch\s+failed/);
  });

  test("shows releases, volumes, backups, balancers and a service's settings", async () => {
    await page.keyboard.press('5');
    await textOf(card(page, 'shop')).toMatch(/14\s+live[\s\S]*web: domain, environment[\s\S]*13\s+replaced/);
    await textOf(card(page, 'billing')).toMatch(
      /14\s+rolled back[\s\S]*exited with code 1:\n\| Starting\n\| No database[\s\S]*13\s+live/,
    );
    await page.keyboard.press('6');
    await textOf(card(page, 'Volumes')).toMatch(/shop_data\s+db4\s+current[\s\S]*ago[\s\S]*web1\s+superseded/);
    await textOf(card(page, 'Backups')).toMatch(/complete[\s\S]*partial[\s\S]*db4 is unreachable/);
    await card(page, 'Volumes').getByRole('link', { name: 'shop_db' }).click();
    await textOf(card(page, 'Details')).toMatch(/shop_data → \/data[\s\S]*node.labels.tier==db[\s\S]*0.5 CPU/);
    await page.keyboard.press('3');
    await textOf(card(page, 'Load balancers')).toMatch(/192.0.2.1[\s\S]*of 2 healthy/);
  });

  test("an application's page has its URLs, services, releases, data and variable names", async () => {
    await open('');
    await card(page, 'Applications').getByRole('link', { name: 'shop', exact: true }).click();
    await textOf(page.locator('h1')).toBe('shop');
    await textOf(card(page, 'Domains')).toContain('https://shop.example.com');
    await textOf(card(page, 'Services')).toMatch(/shop_api[\s\S]*shop_web/);
    await textOf(card(page, 'Releases')).toMatch(/14\s+live\s+web: domain, environment \(PASSWORD\)\s+c0ffee14/);
    await textOf(card(page, 'Volumes')).toContain('shop_data');
    await textOf(card(page, 'Backups of the cluster')).toMatch(/application: 2h ago[\s\S]*complete/);
    await textOf(card(page, 'Variables')).toMatch(/web\s+PASSWORD/);
    await textOf(page.locator('main')).not.toMatch(new RegExp(`billing|${SECRET}`));

    await card(page, 'Services').getByRole('link', { name: 'shop_web' }).click();
    await card(page, 'Tasks').waitFor();
    await textOf(card(page, 'Domains')).toContain('https://shop.example.com');
    await open('');
    await card(page, 'Applications').waitFor();
  });

  test('one server has no cards about quorum or datacenters', async () => {
    const server = new SimulatedCluster({ managers: 1, workers: 0, replicas: 1 });
    const started = await startServer(server, { port: 0, signal: stop.signal, redact: (text) => text });
    const single = (await openPage(browser, started.url)).page;

    await textOf(card(single, 'Nodes')).toMatch(/1 of 1 up\s+mg0/);
    await textOf(single.locator('main')).not.toMatch(/quorum|datacenter/i);
    await single.close();
  });

  test("the search opens a service's tasks and log, which renders as text", async () => {
    await page.keyboard.press('/');
    await page.getByRole('combobox').fill('shop_web');
    await page.getByRole('option', { name: /shop_web/ }).waitFor();
    await page.keyboard.press('Enter');
    await textOf(card(page, 'Tasks')).toMatch(/shop_web\.1\s+web1\s+running/);
    await textOf(page.getByRole('log')).toContain(`line 45 ${MARKUP}`);
    expect(await page.getByRole('log').locator('img, b').count()).toBe(0);
    await page.getByRole('searchbox').fill('nothing-like-this');
    await textOf(page.getByRole('log')).toContain('No lines match');
    await open('nodes');
    await expect.poll(() => cluster.openLogs, WAIT).toBe(0);
  });

  test('a failed task links to its own log, where control characters are replaced', async () => {
    cluster.logText = () => 'a\u202eb\u0007';
    await open('services/shop_api');
    await card(page, 'Tasks').getByRole('link', { name: 'Log', exact: true }).first().click();
    await expect
      .poll(() => page.getByLabel('Task', { exact: true }).inputValue(), WAIT)
      .toMatch(/^shop_api\.\d+\.\S+$/);
    await textOf(page.getByRole('log')).toContain('a\ufffdb\ufffd');
  });

  test("a cell of the map opens its node's tasks and load", async () => {
    await open('nodes');
    await card(page, 'digitalocean:fra1')
      .locator('canvas')
      .last()
      .click({ position: { x: 4, y: 4 } });
    await textOf(page.locator('h1')).toBe('web1');
    await textOf(card(page, 'Tasks')).toContain('shop_web.1');
    await textOf(card(page, 'Memory')).toContain('of 8.59GB');
  });

  test('every view fits a phone', async () => {
    await page.setViewportSize({ width: 375, height: 700 });
    const views = { '': 'Datacenters', nodes: 'All nodes', services: 'shop', 'services/shop_api': 'Logs' };
    for (const [view, title] of Object.entries({
      ...views,
      'stacks/shop': 'Variables',
      journal: 'Recent operations',
      'nodes/web1': 'Details',
    })) {
      await open(view);
      await card(page, title).waitFor();
      await expect.poll(() => page.evaluate(() => document.documentElement.scrollWidth), WAIT).toBeLessThanOrEqual(375);
    }
    expect(errors).toEqual([]);
  });
});
