/** `npm run bench -- dashboard [NODES] [SECONDS]`: first paint, update cost, server memory and page size. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';

import { bundlePage } from '../../src/operations/dashboard/http/page.ts';
import { card, launchBrowser } from '../../test/dashboard/browser.ts';
import { CrashSite, MAIN } from '../../test/crash/crash.ts';

const [nodes = 5_000, seconds = 100] = process.argv.slice(2).map(Number);
const LOADS = 5;
const KILLS = 3;
const VIEWS = ['', 'nodes?color=cpu', 'services', 'services/shop_web'];
const median = (values) => values.toSorted((a, b) => a - b)[values.length >> 1];
const spread = (values) => `median ${median(values).toFixed(0)} ms, worst ${Math.max(...values).toFixed(0)} ms`;

/** Milliseconds from navigation to the frame after `text` appears, in a new profile. */
async function timeToPaint(browser, url, text) {
  const page = await browser.newPage();
  await page.addInitScript((wanted) => {
    window.painted = new Promise((resolve) => {
      const check = () =>
        document.body?.textContent.includes(wanted)
          ? setTimeout(() => resolve(performance.now()))
          : requestAnimationFrame(check);
      requestAnimationFrame(check);
    });
  }, text);
  await page.goto(url);
  const ms = await page.evaluate(() => window.painted);
  await page.close();
  return ms;
}

/** All main-thread time (script, style, layout and paint) between consecutive updates of the state. */
async function updateCosts(page, forMs) {
  const devtools = await page.context().newCDPSession(page);
  await devtools.send('Performance.enable');
  const totals = [];
  for (const end = Date.now() + forMs; Date.now() < end;) {
    await page.waitForRequest(/api\/state/);
    const { metrics } = await devtools.send('Performance.getMetrics');
    totals.push(1000 * metrics.find(({ name }) => name === 'TaskDuration').value);
  }
  await devtools.detach();
  return totals.slice(1).map((total, index) => total - totals[index]);
}

async function measureSimulated(browser) {
  const server = fork(path.join(import.meta.dirname, 'server.ts'), [String(nodes)]);
  const usage = async () => (server.send('usage'), (await once(server, 'message'))[0]);
  try {
    const [{ url }] = await once(server, 'message');
    const { origin } = new URL(url);
    const [paints, floors] = [[], []];
    for (let load = 0; load < LOADS; load += 1) {
      paints.push(await timeToPaint(browser, url, `of ${nodes.toLocaleString('en-US')} up`));
      floors.push(await timeToPaint(browser, origin, 'valid token'));
    }
    console.log(`first paint with ${nodes} nodes: ${spread(paints)}; the page without data: ${spread(floors)}`);

    const page = await browser.newPage({ viewport: { width: 1440, height: 900 } });
    await page.goto(url);
    await page.locator('nav').waitFor();
    const [before, began] = [await usage(), Date.now()];
    for (const view of VIEWS) {
      await page.goto(`${origin}/#/${view}`);
      await sleep(1_000);
      const costs = await updateCosts(page, (1000 * seconds) / VIEWS.length - 1_000);
      console.log(`update of #/${view}: ${spread(costs)} (${costs.length} updates)`);
    }
    const after = await usage();
    const cpuMs = (after.userCPUTime + after.systemCPUTime - before.userCPUTime - before.systemCPUTime) / 1000;
    const share = ((100 * cpuMs) / (Date.now() - began)).toFixed(0);
    console.log(`server with the simulation: ${(after.maxRSS / 1024).toFixed(0)} MB at most, ${share}% of a core`);
    await page.close();
  } finally {
    server.kill();
  }
}

/** From the start of `belt kill` until the page shows the loss, on a real `local` swarm. */
async function measureKills(browser) {
  const site = new CrashSite();
  let dashboard;
  try {
    await site.done('create 512mb mg[0:2] --region a,b,c');
    await site.done('swarm form 3/3 mg[0:2]');
    dashboard = fork(MAIN, ['dashboard', '--no-open'], { cwd: site.folder, env: site.env, silent: true });
    const page = await browser.newPage();
    await page.goto(String((await once(dashboard.stdout, 'data'))[0]).trim());
    const times = [];
    for (let round = 0; round < KILLS; round += 1) {
      await card(page, 'Quorum').getByText('3 of 3').waitFor();
      const { leader } = JSON.parse((await site.quick('swarm status --json')).stdout);
      const began = performance.now();
      const killed = site.quick(`kill ${leader}`);
      await page.waitForFunction(
        (text) => document.body.textContent.includes(text),
        `Manager ${leader} is unreachable`,
      );
      times.push(performance.now() - began);
      await killed;
      await site.done(`start ${leader}`);
    }
    console.log(`killed leader shown: ${spread(times)}`);
  } finally {
    dashboard?.kill();
    await site.end();
  }
}

const files = [...(await bundlePage()).files.values()];
const kilobytes = (size) => (files.reduce((sum, file) => sum + size(file), 0) / 1000).toFixed(0);
console.log(`page: ${kilobytes((file) => gzipSync(file).length)} kB gzipped, ${kilobytes((file) => file.length)} kB`);
const browser = await launchBrowser();
try {
  await measureSimulated(browser);
  await measureKills(browser);
} finally {
  await browser.close();
}
