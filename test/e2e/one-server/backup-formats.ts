/** `latest` restores the newest data of a volume, whichever command saved it. */
import { beforeAll, expect, test } from 'vitest';

import { buildSmall, SERVER } from '../applications/kit.ts';

const ROW = '/var/lib/docker/volumes/mixed_data/_data/row';

export function backupFormats(cluster) {
  const row = () => cluster.inside('mg0', `cat ${ROW}`);
  const save = async (text, command) => {
    await cluster.inside('mg0', `printf ${text} >${ROW}`);
    await cluster.belt(command);
  };
  const loseAndRestore = async () => {
    await cluster.destroy('mg0');
    return cluster.belt('swarm restore latest --create --yes');
  };

  beforeAll(async () => {
    await buildSmall(cluster);
    const db = { ...SERVER, volumes: ['data:/data'] };
    cluster.write('mixed/compose.yaml', { services: { db }, volumes: { data: {} } });
    await cluster.belt('deploy -c mixed/compose.yaml --healthy-for 0');
  });

  test('an archive that is newer than the backup', async () => {
    await save('one', 'backup create');
    await save('two', 'volume backup mixed_data');
    await cluster.belt('backup restore latest --volume mixed_data --overwrite --yes');
    expect(await row()).toBe('two');

    expect(await loseAndRestore()).toContain('Restored backup');
    expect(await row()).toBe('two');
  });

  test('a backup that is newer than the archive, and older than the file with the state', async () => {
    await save('three', 'backup create');
    await save('unsaved', 'swarm backup --images');
    expect(await loseAndRestore()).toContain('.age');
    expect(await row()).toBe('three');
  });
}
