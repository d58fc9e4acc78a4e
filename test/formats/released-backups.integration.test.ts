/** Each kind of backup that a released version wrote opens and restores with the current commands. */
import { cpSync, globSync, readFileSync, renameSync } from 'node:fs';
import path from 'node:path';
import { describe, expect, onTestFinished, test, vi } from 'vitest';

import { CrashSite } from '../crash/crash.ts';
import { releasedData } from './released.ts';

vi.setConfig({ testTimeout: 300_000 });

const NODES = [
  { name: 'mg0', role: 'manager', status: 'ready', labels: {} },
  { name: 'node1', role: 'worker', status: 'ready', labels: { tier: 'web' } },
];

function emptyProject() {
  const site = new CrashSite();
  onTestFinished(() => site.end(), 60_000);
  return site;
}

async function json(site, command) {
  const { code, stdout, stderr } = await site.quick(`${command} --json`);
  expect(code, `${command}: ${stderr}`).toBe(0);
  return JSON.parse(stdout);
}

const findIn = (folder, pattern) => path.join(folder, globSync(pattern, { cwd: folder }).sort()[0]);

describe('a cluster is restored with its labels', () => {
  test.each([
    { commit: '623212b7', from: 'backup' },
    { commit: '078ddfa0', from: 'backup' },
    { commit: '6212358b', from: 'backup' },
    { commit: '2b548d29', from: 'mine.age' },
    { commit: '2b548d29', from: 'mg0/var/lib/belt/backups/*/*.age', schedule: '--to s3://BUCKET/PREFIX' },
    { commit: '2b548d29', from: 'store', schedule: '--every 6h --to s3://BUCKET/PREFIX --keep 5' },
  ])('from $from of $commit', async ({ commit, from, schedule }) => {
    const { folder } = releasedData(commit);
    const site = emptyProject();
    const source = `--from ${findIn(folder, from)} --identity ${folder}/.belt/default/backup.key`;

    const [{ id }] = await json(site, `backup ls ${source}`);
    expect(await json(site, `backup show ${id} ${source}`)).toMatchObject({ id, cluster: 'default', nodes: 2 });
    expect(await json(site, `backup verify ${source}`)).toMatchObject({ id, nodes: 2 });
    await site.done(`backup restore latest ${source} --create --yes`);
    expect(await json(site, 'swarm nodes')).toMatchObject(NODES);

    const oldSchedule = async () =>
      (await json(site, 'swarm status')).problems.find((one) => one.id === 'backup/old-schedule');
    if (schedule === undefined) return expect(await oldSchedule()).toBeUndefined();
    expect(JSON.stringify(await oldSchedule())).toContain(schedule);
    await site.done('backup schedule --every off');
    expect(await oldSchedule()).toBeUndefined();
  });
});

test.each(['15f9483', '2e1f4e6b'])(
  'the unsigned file of %s is listed, and is only verified with --force',
  async (commit) => {
    const site = releasedData(commit);
    const problems = expect.arrayContaining([expect.stringContaining('unsigned')]);
    expect(await json(site, 'backup ls --from backup')).toMatchObject([{ nodes: 2, problems }]);
    expect((await site.quick('backup verify --from backup')).code).toBe(5);
    expect(await json(site, 'backup verify --from backup --force')).toMatchObject({ nodes: 2 });
  },
);

/** A project with the folder of the fixture's cluster on Docker Engines. */
function engineProject(commit) {
  const engine = path.join(releasedData(commit).folder, 'engine');
  const site = new CrashSite();
  onTestFinished(() => site.remove());
  const { name } = JSON.parse(readFileSync(`${engine}/cluster/state.json`, 'utf8')).body.cluster;
  cpSync(`${engine}/cluster`, `${site.folder}/.belt/${name}`, { recursive: true });
  site.env.BELT_CLUSTER = name;
  return { site, engine };
}

async function rowsIn(site, from) {
  await json(site, `backup extract latest --from ${from} --volume shop_data --to rows`);
  return readFileSync(`${site.folder}/rows/row`, 'utf8');
}

describe('a volume keeps its rows', () => {
  test.each([
    ['078ddfa0', 'saved'],
    ['078ddfa0', 'saved/**/*.age'],
    ['2b548d29', 'saved/**/*.age'],
    ['2b548d29', 'mine.age'],
    ['2b548d29', 'store'],
  ])('in %s, from %s', async (commit, from) => {
    const { site, engine } = engineProject(commit);
    expect(await rowsIn(site, findIn(engine, from))).toBe('kept\n');
  });

  test('unless a state file was copied without its archives, which verify reports', async () => {
    const { site, engine } = engineProject('2b548d29');
    cpSync(`${engine}/mine.age`, `${site.folder}/alone`);
    expect((await site.quick('backup verify --from alone')).stderr).toContain('were not found: shop_data on mg0');
  });

  test.each(['078ddfa0', '2b548d29'])('in an archive of %s that was renamed', async (commit) => {
    const { site, engine } = engineProject(commit);
    const archive = findIn(engine, 'saved/**/*.age');
    const renamed = path.join(path.dirname(archive), 'database');
    renameSync(archive, renamed);

    const backup = { format: 'volume backup', data: [{ name: 'shop_data', node: 'mg0' }] };
    expect(await json(site, `backup ls --from ${renamed}`)).toMatchObject([backup]);
    expect(await json(site, `backup verify --from ${renamed}`)).toMatchObject(backup);
    expect(await json(site, `backup drill --from ${renamed}`)).toMatchObject({ backup, problems: [] });
    expect(await rowsIn(site, renamed)).toBe('kept\n');
  });
});

test.each([
  ['078ddfa0', 'cluster/backups/*.age', 2],
  ['2b548d29', 'mine.age', 1],
  ['2b548d29', '*Z.age', 1],
])("a drill restores the state file of %s in %s, which has Docker's Swarm state", async (commit, from, nodes) => {
  const engine = path.join(releasedData(commit).folder, 'engine');
  const source = `--from ${findIn(engine, from)} --identity ${engine}/cluster/backup.key`;
  expect(await json(emptyProject(), `backup drill ${source}`)).toMatchObject({ nodes, problems: [] });
});
