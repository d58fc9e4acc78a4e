/** Follows the README's example and the cluster tutorial on the `local` driver. */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { CrashSite } from '../crash/crash.ts';
import { Reader, sectionsOf, Terminal } from '../tutorial.ts';

/** Addresses, and the managers whose part depends on an election. */
const VARYING = /127(\.\d+){3}|(?<=Leader: |the state on )mg\d/g;

function between(text, from, to) {
  expect([text.includes(from), text.includes(to)]).toEqual([true, true]);
  return text.slice(text.indexOf(from), text.indexOf(to));
}

test.each([
  ['README.md', 'Build a swarm, and', 'On a real cloud'],
  ['docs/tutorials/cluster.md', 'Choose a topology', 'Repeat it on a cloud'],
])(
  '%s creates a swarm and removes it',
  async (page, from, to) => {
    const site = new CrashSite();
    const terminal = new Terminal(site.folder, site.env);
    const hasCluster = () => existsSync(path.join(terminal.cwd, '.belt/default'));
    onTestFinished(async () => {
      if (hasCluster()) await terminal.run('belt cluster rm default --force');
      site.remove();
    }, 60_000);

    const reader = new Reader({ '': terminal }, { varying: VARYING });
    await reader.follow(between([...sectionsOf(page).values()].join(''), from, to));
    expect(reader.transcript).toMatch(/Managers: (\d) of \1 reachable/);
    expect(hasCluster()).toBe(false);
  },
  300_000,
);
