/** The page during outages, and its navigation, in Chromium on simulated clusters. */
import { once } from 'node:events';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { BeltError } from '../../src/errors.ts';
import { startServer } from '../../src/operations/dashboard/http/server.ts';
import { formatBytes } from '../../src/range/bytes.ts';
import { card, launchBrowser, skipsBrowser } from './browser.ts';
import { SimulatedCluster } from './simulated-cluster.ts';

const WAIT = { timeout: 45_000 };
const textOf = (locator) => expect.poll(() => locator.innerText(), WAIT);

const stop = new AbortController();
let browser;
beforeAll(async () => {
  if (!skipsBrowser) browser = await launchBrowser();
});
afterAll(async () => {
  stop.abort();
  await browser?.close();
});

function withBackup(cluster) {
  const taken = { id: 'backup0', takenAt: Date.now() - 6 * 60_000, to: 's3://backups' };
  cluster.backupRecord = {
    ...{ version: 1, generation: 1, schedule: null, dueAt: 0, problem: null, failures: 0, compactedAt: 0 },
    ...{ authority: '', last: { ...taken, missing: [], warnings: [] }, lastComplete: taken, run: null },
  };
  return cluster;
}

async function show(cluster, signal = stop.signal) {
  const { url } = await startServer(cluster, { port: 0, signal, redact: (text) => text });
  const context = await browser.newContext({ viewport: { width: 1280, height: 800 } });
  const page = await context.newPage();
  await page.goto(url);
  await page.locator('nav').waitFor();

  const { origin } = new URL(url);
  return { page, origin, open: (view) => page.goto(`${origin}/#/${view}`) };
}

async function showForTest(cluster, onTestFinished) {
  const own = new AbortController();
  const shown = await show(cluster, own.signal);
  onTestFinished(async () => {
    own.abort();
    await shown.page.context().close();
  });
  return shown;
}

describe.skipIf(skipsBrowser)('in an outage', { timeout: 90_000 }, () => {
  test('a node that is still down is not resolved, and its page has the repair', async ({ onTestFinished }) => {
    const cluster = new SimulatedCluster();
    cluster.freeGb.set('web2', 1);
    cluster.down.add('web1');
    const { page, open } = await showForTest(cluster, onTestFinished);
    await textOf(card(page, 'Problems')).toMatch(/Worker web1 is unreachable[\s\S]*disk of web2/);

    cluster.down.add('web2');
    await textOf(card(page, 'Problems')).toContain('Workers web[1:2] are unreachable');
    await textOf(card(page, 'Recent changes')).toContain('Worker web2 is unreachable');
    for (const name of ['web1', 'web2']) {
      await open(`nodes/${name}`);
      await textOf(card(page, 'Problems')).toMatch(/unreachable[\s\S]*belt recover/);
    }

    cluster.down.delete('web1');
    await open('');
    await textOf(card(page, 'Recent changes')).toContain('Resolved: Worker web1 is unreachable');
    expect(await card(page, 'Recent changes').getByText('Resolved').count()).toBe(1);
  });

  test('a lost quorum is one problem, and the last known backup and volumes stay', async ({ onTestFinished }) => {
    const cluster = withBackup(new SimulatedCluster());
    const { page, open } = await showForTest(cluster, onTestFinished);
    await textOf(card(page, 'Last backup')).toContain('6m ago');
    await textOf(card(page, 'Applications')).toMatch(/shop[\s\S]*2h ago/);

    cluster.faults = 'The swarm has lost quorum: mg[0:1] are powered off.';
    for (const name of ['mg0', 'mg1', 'db4']) cluster.down.add(name);
    await textOf(card(page, 'Problems')).toContain(cluster.faults);
    expect(await card(page, 'Problems').locator('code').allTextContents()).toEqual(['belt recover']);
    await textOf(card(page, 'Last backup')).toMatch(/May be outdated\s+\dm ago/);
    await textOf(card(page, 'Quorum')).toContain('No leader');

    await open('nodes/mg1');
    await textOf(card(page, 'Problems')).toContain('belt recover');
    await open('data');
    await textOf(card(page, 'Backups')).toContain('complete');
    await textOf(card(page, 'Volumes')).toMatch(/shop_data\s+db4\s+current\s+shop_db/);
  });

  test('opened while no manager answers, no view claims that there is nothing', async ({ onTestFinished }) => {
    const cluster = withBackup(new SimulatedCluster());
    for (const name of ['mg0', 'mg1', 'mg2']) cluster.down.add(name);
    cluster.balancers = () => Promise.reject(new BeltError('failed', 'The cloud is unreachable'));
    const { page, open } = await showForTest(cluster, onTestFinished);
    await textOf(card(page, 'Last backup')).toMatch(/Unavailable\s+Unknown/);
    await textOf(card(page, 'Quorum')).toMatch(/0 of 3 managers\s+No manager answers$/);
    await textOf(card(page, 'Applications')).toMatch(/shop[\s\S]*Unknown/);

    const views = {
      '': /Recent changes\s+Unavailable/,
      data: /Volumes\s+Unavailable[\s\S]*Backups\s+Unavailable\s+Schedule unknown/,
      stacks: /Unavailable/,
      journal: /Unavailable/,
      nodes: /unknown role 2\s+db4/,
      services: /Load balancers\s+Unavailable[\s\S]*Domains\s+Unavailable/,
      'stacks/shop': /Releases\s+Unavailable[\s\S]*Volumes\s+Unavailable/,
    };
    for (const [view, expected] of Object.entries(views)) {
      await open(view);
      await textOf(page.locator('main')).toMatch(expected);
      await textOf(page.locator('main')).not.toMatch(/No \w+ found|No volumes|No operation|Not scheduled|None/);
    }
  });
});

describe.skipIf(skipsBrowser)('with failing services', { timeout: 90_000 }, () => {
  const cluster = new SimulatedCluster({ services: 10, stacks: ['customer-portal-staging-europe', 'billing'] });
  const service = 'customer-portal-staging-europe_worker';
  let page, open;

  beforeAll(async () => {
    for (const { name } of cluster.services.slice(0, 7)) cluster.failing.set(name, 'task: non-zero exit (1)');
    cluster.services.at(-1).replicas = 0;
    ({ page, open } = await show(cluster));
  });

  test('a stopped service is not counted as healthy', async () => {
    await textOf(card(page, 'Services')).toMatch(/2 of 10 healthy\s+1 stopped/);
  });

  test('Back keeps the list of problems expanded', async () => {
    await page.getByRole('button', { name: 'Show 2 more problems' }).click();
    await card(page, 'Problems').getByRole('link').last().click();
    await card(page, 'Tasks').waitFor();

    await page.goBack();
    await textOf(card(page, 'Problems')).toContain('Show fewer');
  });

  test('the axes of sizes have round steps', async () => {
    await page.evaluate(() => {
      globalThis.labels = [];
      CanvasRenderingContext2D.prototype.fillText = (text) => globalThis.labels.push(text);
    });
    await open('nodes/web1');
    await textOf(card(page, 'Memory')).toContain('of 8.59GB');

    const sizes = () => page.evaluate(() => globalThis.labels.splice(0).filter((text) => text.endsWith('GB')));
    await expect.poll(sizes, WAIT).toEqual(expect.arrayContaining([expect.stringMatching(/^\dGB$/)]));
  });

  test("a log's error disappears once a stream stays connected, and an old line has its date", async () => {
    const output = Promise.withResolvers();
    cluster.followLogs = () => Promise.reject(new BeltError('unreachable', 'web1 is unreachable'));
    await open(`services/${service}`);
    await textOf(card(page, 'Logs')).toContain('web1 is unreachable');

    cluster.followLogs = async ({ signal, onEntry }) => {
      await output.promise;
      await onEntry({ task: `${service}.1`, stream: 'stdout', time: '2026-01-15T12:00:00Z', text: 'Starting' });
      await once(signal, 'abort');
    };
    await textOf(card(page, 'Logs')).not.toContain('unreachable');

    output.resolve();
    await textOf(page.getByRole('log')).toMatch(/^2026-01-1\d \d\d:\d\d:00[\s\S]*Starting/);
  });

  test('a long name pushes nothing off a card on a phone', async () => {
    const clipped = () =>
      [...document.querySelectorAll('.card, .card > header, .table')]
        .filter((box) => box.scrollWidth > box.clientWidth)
        .map((box) => box.closest('.card').querySelector('h2').textContent);
    await page.setViewportSize({ width: 390, height: 800 });
    await open(`services/${service}`);
    await card(page, 'Tasks').getByRole('link', { name: 'Log', exact: true }).first().click();
    await expect.poll(() => page.evaluate(clipped), WAIT).toEqual([]);

    for (const [view, title] of Object.entries({ '': 'Applications', 'nodes/web1': 'Tasks', data: 'Volumes' })) {
      await open(view);
      await card(page, title).locator('td').first().waitFor();
      await expect.poll(() => page.evaluate(clipped), WAIT).toEqual([]);
    }
  });
});

describe.skipIf(skipsBrowser)('on a healthy cluster', { timeout: 90_000 }, () => {
  const cluster = new SimulatedCluster({ workers: 77, services: 10 });
  const nodeNames = () => card(page, 'Matching nodes').locator('tbody a').allTextContents();
  let page, origin, open;

  beforeAll(async () => {
    const [web1, web2] = cluster.nodes.slice(3);
    web1.labels = { role: 'web' };
    web2.labels = { role: 'webcache' };
    ({ page, origin, open } = await show(cluster));
  });

  test('the quorum card names the leader, and the datacenters that can fail', async () => {
    await textOf(card(page, 'Quorum')).toMatch(/Leader: mg0\s+One datacenter can fail: .*fra1, .*nyc3, .*sgp1/);
  });

  test('the journal finds a node inside a range, and shows an interrupted run', async () => {
    await open('journal?q=mg1');
    await textOf(card(page, 'Recent operations')).toContain('swarm upgrade mg[0:2]');
    expect(await page.locator('tbody tr').count()).toBe(1);

    await open('journal?q=db8');
    await textOf(card(page, 'Recent operations')).toMatch(/belt rm db8\s+destroy the machines\s+interrupted/);
  });

  test('a label, group or datacenter links to exactly its nodes', async () => {
    await open('nodes/web1');
    await card(page, 'Details').getByRole('link', { name: 'role=web' }).click();
    await expect.poll(nodeNames, WAIT).toEqual(['web1']);

    await open('nodes/web1');
    await card(page, 'Details').getByRole('link', { name: 'web', exact: true }).click();
    await expect.poll(nodeNames, WAIT).toContain('web2');
    expect(page.url()).toContain('q=group%3Dweb');
  });

  test('service names are readable in every window, beside the live release', async () => {
    await open('services');
    await textOf(card(page, 'billing')).toMatch(/Release 13, .* ago\s+live\s+#14 rolled back/);

    for (const width of [375, 859, 860, 1000, 1099, 1100, 1280]) {
      await page.setViewportSize({ width, height: 800 });
      const cell = await card(page, 'billing').locator('tbody td').first().boundingBox();
      expect(cell.width, `${width} px`).toBeGreaterThan(140);
    }
  });

  test('Back and reload keep the sort order, the page and the scroll position', async () => {
    await open('nodes');
    const list = card(page, 'All nodes');
    await list.getByRole('button', { name: 'Address' }).click();
    await list.getByRole('button', { name: 'Address' }).click();
    await list.getByRole('button', { name: 'Next' }).click();
    await textOf(list).toContain('26–50');
    const link = list.locator('tbody a').last();
    const name = await link.textContent();
    await link.hover();
    const position = await page.evaluate(() => scrollY);
    expect(position).toBeGreaterThan(100);

    await link.click();
    await textOf(page.locator('h1')).toBe(name);
    await expect.poll(() => page.evaluate(() => scrollY), WAIT).toBe(0);
    for (const navigate of [() => page.goBack(), () => page.reload()]) {
      await navigate();
      await textOf(list).toContain('26–50');
      expect(await link.textContent()).toBe(name);
      await expect.poll(() => page.evaluate(() => scrollY), WAIT).toBe(position);
    }
  });

  test('Shift+Tab never puts the focus under the top bar', async () => {
    await page.setViewportSize({ width: 1280, height: 400 });
    await open('nodes?color=health');
    await card(page, 'All nodes').getByRole('button', { name: 'Next' }).focus();

    for (let presses = 0; presses < 24; presses += 1) {
      await page.keyboard.press('Shift+Tab');
      const gap = await page.evaluate(
        () =>
          document.activeElement.getBoundingClientRect().top -
          document.querySelector('.top').getBoundingClientRect().bottom,
      );
      expect(gap).toBeGreaterThanOrEqual(0);
    }
    await page.setViewportSize({ width: 1280, height: 800 });
  });

  test('sizes have the units of belt top', async () => {
    await open('nodes/web1');
    await textOf(card(page, 'Details')).toContain(`of ${formatBytes(160 * 2 ** 30)}`);
    await textOf(card(page, 'Memory')).toContain(`of ${formatBytes(8 * 2 ** 30)}`);
  });

  test('the search finds volumes and domains, and reports omitted results', async () => {
    await page.keyboard.press('/');
    const input = page.getByRole('combobox');
    await input.fill('web');
    await textOf(page.getByRole('status')).toMatch(/Showing 10 of \d+ results/);
    await input.fill('example.com');
    await page.getByRole('option', { name: /shop.example.com\s*domain/ }).waitFor();

    await input.fill('shop_data');
    await page.getByRole('option', { name: /shop_data\s*volume/ }).click();
    await textOf(card(page, 'Volumes')).toMatch(/shop_data\s+db4/);
  });

  test('a URL with an outdated token does not sign out the other tabs', async () => {
    const other = await page.context().newPage();
    await other.goto(`${origin}/#token=from-an-earlier-run`);
    await textOf(other.locator('body')).toContain('Quorum');
    await other.close();

    await page.reload();
    await textOf(page.locator('header.top')).toContain('Live');
  });
});
