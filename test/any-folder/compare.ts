/** Runs each command of the command table from a current folder, an outdated one and a fresh import. */
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';

import { ALL_COMMANDS } from '../../src/cli/commands.ts';
import { CrashSite } from '../crash/crash.ts';
import { ROWS } from './rows.ts';

const CLUSTER = 'anyfolder';
const GROUPS = `
groups:
  managers: { role: manager, topology: 1/1, regions: [a], size: 1gb, names: 'mg[0:9]' }
  workers: { count: 2, regions: [a], size: 1gb, names: 'node[1:9]' }
`;

/** These use the streams of their process. */
const OWN_PROCESS = /^(ssh|docker|service exec) /;

/** `deploy` is given if the driver has real engines. It deploys the stack `shop` from the site's folder. */
export function compareFolders({ driver, settings = '', env = {}, deploy }) {
  const site = new CrashSite();
  const saved = mkdtempSync(path.join(tmpdir(), 'belt-folders-'));
  const backups = path.join(saved, 'backups');
  const home = path.join(site.folder, '.belt');
  Object.assign(site.env, env);

  const save = (name) => cpSync(home, path.join(saved, name), { recursive: true });
  function switchTo(name) {
    rmSync(home, { recursive: true, force: true });
    if (name !== null) cpSync(path.join(saved, name), home, { recursive: true });
    writeFileSync(
      path.join(site.folder, 'belt.cluster.yml'),
      `cluster: ${CLUSTER}\ndriver: ${driver}\n${settings}${GROUPS}`,
    );
  }

  beforeAll(async () => {
    mkdirSync(backups);
    writeFileSync(path.join(site.folder, 'compose.yaml'), '');
    switchTo(null);
    await site.done('apply --yes');
    // The first backup creates the key, which every folder requires.
    await site.done(`backup create --to ${backups} --yes`);
    save('outdated');

    await site.done('swarm remove --destroy --yes node1 node2');
    await site.done('create 1gb node3 node1 spare --region a --wait');
    await site.done('swarm join mg0 node3 node1');
    await site.done('bootstrap spare');
    await site.done('apply --yes');
    await deploy?.(site);
    await site.done(`backup create --to ${backups}`);
    save('current');

    switchTo('outdated');
    const [key] = (await site.done('cluster import')).match(/age1\w+/);
    await site.done(`cluster export alice.age --with-keys --yes --to ${key}`);
    switchTo(null);
    await site.done('cluster import alice.age --yes');
    save('imported');

    // `backup restore --volume` reads a directory that another folder has chosen. Consent is stored outside the folder.
    if (deploy) await site.done('cluster config --trust --yes');
  }, 900_000);

  afterAll(async () => {
    await site.belt(['cluster', 'rm', CLUSTER, '--yes', '--force']);
    site.remove();
    rmSync(saved, { recursive: true });
  });

  async function resultIn(folder, line, { measured }) {
    switchTo(folder);
    const { code, stdout, stderr } = await (OWN_PROCESS.test(line) ? site.belt(line.split(' ')) : site.quick(line));
    const text = `${stdout}${code === 0 ? '' : stderr.slice(stderr.indexOf('belt: '))}`
      .replaceAll(/\b(\d+(\.\d+)? ?(ms|s|m|h))+\b/g, 'TIME')
      .replaceAll(/ +/g, ' ');
    const lines = (measured ? text.replaceAll(/(?<![\w.])\d[\d.e+:TZ-]*/g, 'N') : text).split('\n');
    // Machines answer in any order.
    if (line.startsWith('exec ')) lines.sort();
    return { result: { code, lines }, stderr };
  }

  test('every command has a row, or a reason why it has none', () => {
    expect(Object.keys(ROWS).sort()).toEqual(ALL_COMMANDS.map((command) => command.path).sort());
  });

  const cases = ALL_COMMANDS.flatMap(({ path: command }) =>
    [ROWS[command] ?? []]
      .flat()
      .filter(({ reason, engine }) => reason === undefined && (deploy !== undefined || !engine))
      .map((row) => [`${command} ${row.args}`.trim().replaceAll(/ +/g, ' '), row]),
  );

  test.each(cases)('%s', async (template, row) => {
    const line = template.replace('BACKUPS', backups).replace('CLUSTER', CLUSTER);
    const current = await resultIn('current', line, row);
    expect(current.result.code, current.stderr).toBe((deploy && row.exitWithEngine) ?? row.exit);

    for (const folder of ['outdated', 'imported']) {
      const { result, stderr } = await resultIn(folder, line, row);
      expect(result, `${folder}: ${stderr}`).toEqual(current.result);
    }
  });
}
