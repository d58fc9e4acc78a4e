import { expect, test } from 'vitest';

import { ALL_COMMANDS } from '../../src/cli/commands.ts';
import { launch, reportsOf } from './launch.ts';

/** These reach data only through the code of a command that the enumeration runs, or delete a copy as an ending does. */
const SAME_AS = {
  'volume move': ['swarm replace', 'swarm availability', 'group scale', 'group rollback', 'group rm'],
  restart: ['stop', 'swarm upgrade', 'network migrate', 'swarm promote', 'swarm demote'],
  rm: ['swarm leave', 'doctor', 'cluster rm', 'destroy'],
  deploy: ['stack deploy', 'service run'],
  apply: ['plan'],
  'backup create': ['backup schedule'],
  'backup restore': ['recover', 'swarm rebuild'],
};

/** A command can change data if it can be told to give up, move or replace some, or if it changes volumes or backups. */
async function commandsThatChangeData() {
  const paths = [];
  for (const { path, load } of ALL_COMMANDS) {
    const flags = Object.keys((await load()).command.options ?? {});
    const hasDataFlag = flags.some((flag) => /^(allow-data-loss|move-volumes|overwrite)$/.test(flag));
    if (hasDataFlag || (/^(volume|disk|backup) /.test(path) && flags.includes('dry-run'))) paths.push(path);
  }
  return paths;
}

// `.ci/search enumeration` runs every history of up to three operations.
test('every operation and a sample of pairs keep their rows, and no command that changes data is left out', async () => {
  const summaries = [await launch('--enumerate', '1'), await launch('--enumerate', '2', '--part', '3/11')];
  expect(summaries.map(reportsOf)).toEqual(['', '']);

  const paths = summaries.flatMap(({ commands }) => Object.keys(commands));
  const covered = paths.flatMap((path) => [path, ...(SAME_AS[path] ?? [])]);
  expect((await commandsThatChangeData()).filter((path) => !covered.includes(path))).toEqual([]);
});

test('a killed operation loses no rows', async () => {
  const only = 'a restore while the node is off on a disk, go back';
  const summary = await launch('--enumerate', '1', '--kills', '3', '--only', only);
  expect(reportsOf(summary)).toBe('');
  expect(summary.histories).toBeGreaterThan(10);
});
