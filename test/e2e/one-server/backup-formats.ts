/** `latest` restores the newest data of a volume, whether an archive of an earlier release or a full backup has it. */
import { beforeAll, expect, test } from 'vitest';

import { buildSmall, SERVER } from '../applications/kit.ts';
import { archivesIn, stateFileIn } from '../../formats/old-writer.ts';

const ROW = '/var/lib/docker/volumes/mixed_data/_data/row';

export function backupFormats(cluster) {
  const row = () => cluster.inside('mg0', `cat ${ROW}`);
  const save = async (text, backUp) => {
    await cluster.inside('mg0', `printf ${text} >${ROW}`);
    await backUp();
  };
  const loseAndRestore = async () => {
    await cluster.destroy('mg0');
    return cluster.belt('backup restore latest --create --yes');
  };

  beforeAll(async () => {
    await buildSmall(cluster);
    const db = { ...SERVER, volumes: ['data:/data'] };
    cluster.write('mixed/compose.yaml', { services: { db }, volumes: { data: {} } });
    await cluster.belt('deploy -c mixed/compose.yaml --healthy-for 0');
  });

  test('an archive that is newer than the backup', async () => {
    await save('one', () => cluster.belt('backup create'));
    await save('two', () => archivesIn(cluster, { volumes: ['mixed_data'] }));
    await cluster.belt('backup restore latest --volume mixed_data --overwrite --yes');
    expect(await row()).toBe('two');

    expect(await loseAndRestore()).toContain('Restored cluster');
    expect(await row()).toBe('two');
  });

  test('a backup that is newer than the archive', async () => {
    await save('three', () => cluster.belt('backup create'));
    await save('unsaved', () => undefined);
    await loseAndRestore();
    expect(await row()).toBe('three');
  });

  test('a state file of any name, with its archives', async () => {
    await save('four', () => stateFileIn(cluster, { file: 'mine', withVolumes: true }));
    await cluster.destroy('mg0');
    // The file lacks the service's image.
    await cluster.tried('backup restore --from mine --create --yes --timeout 1s');
    expect(await row()).toBe('four');
  });
}
