/** PostgreSQL under writes on real engines: moved, disturbed while it moves, backed up, and restored after a total loss. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { startMoto } from '../fakes/moto.ts';
import { PostgresWriter, query, writePostgresContext } from './postgres.ts';
import { Session } from './session.ts';
import { sh, skipReason, until } from './stage.ts';

const clusterFile = (size) => `cluster: volumes
driver: docker
image: debian-13-docker
groups:
  managers: { role: manager, topology: 1/1, regions: [a], size: 1gb, names: 'mg[0:9]' }
  workers: { count: 1, regions: [a], size: ${size}, names: 'node[1:9]', move_volumes: true, update: { healthy_for: 1s } }
`;
const IMAGE = 'belt-test-postgres';
const COMPOSE = {
  name: 'shop',
  services: {
    db: {
      build: 'db',
      image: IMAGE,
      ports: [{ target: 5432, published: 5432, mode: 'host' }],
      volumes: ['data:/data'],
    },
    files: {
      image: IMAGE,
      command: ['sh', '-c', "trap 'exit 0' INT; date >>/data/starts; sleep 9999 & wait"],
      volumes: ['files:/data'],
      deploy: {
        placement: { constraints: ['node.role==manager'] },
        labels: { 'belt.backup.dump': 'echo dumped >/data/dump' },
      },
    },
  },
  volumes: { data: {}, files: {} },
};
const VOLUME = '/var/lib/docker/volumes/shop_data';
const DISTURBED = fileURLToPath(new URL('disturbed-move.ts', import.meta.url));

/** In the order of a move. Each run resumes the previous one, and is killed at the next point. */
const KILL_POINTS = [
  '^copying shop_data$',
  '^copying shop_data: ',
  '^stopping service',
  '^waiting for containers',
  '^copying the last changes',
  '^verifying',
  '^activating',
  '^renaming',
  '^pinning',
  '^starting service',
];

const ODD_FILES = `
import os
os.mkdir('odd'); os.chdir('odd')
open('line\\nbreak', 'w').write('text'); os.link('line\\nbreak', 'hard'); os.symlink('/nowhere', 'soft'); os.mkfifo('pipe')
os.chown('hard', 1234, 5678); os.chmod('hard', 0o4751); os.setxattr('hard', 'user.note', b'kept')
with open('sparse', 'w') as file: file.seek(50_000_000); file.write('end')`;
const DESCRIBE_FILES = `
import os
os.chdir('odd')
for name in ['..', *sorted(os.listdir())]:
  s = os.lstat(name)
  attributes = {key: os.getxattr(name, key) for key in os.listxattr(name, follow_symlinks=False)}
  size = () if name == '..' else (s.st_size, s.st_nlink, s.st_mtime_ns, s.st_blocks < 1000)
  print(repr(name), oct(s.st_mode), s.st_uid, s.st_gid, size, attributes)`;
import { archivesIn } from '../formats/old-writer.ts';

describe.skipIf(skipReason !== null)('volumes', { timeout: 600_000 }, () => {
  const session = new Session('volumes');
  const write = (name, text) => writeFileSync(path.join(session.folder, name), text);
  const json = async (command) => JSON.parse(await session.belt(`${command} --json`));
  const inMachine = async (name, script) => {
    const output = await sh('docker', ['exec', session.container(name), 'sh', '-c', script]);
    expect(output.code, output.stderr).toBe(0);
    return output.stdout;
  };
  const pinned = async () =>
    (await session.nodes()).filter(({ labels }) => 'belt.volume.shop_data' in labels).map(({ name }) => name);
  const disturb = (to, note, command) =>
    sh(process.execPath, [DISTURBED, 'shop_data', to, note, command], {
      cwd: session.folder,
      env: session.env,
      timeoutMs: 300_000,
    });
  const addressOf = async (name) => (await session.belt(`ip ${name}`)).trim();
  const addresses = [];
  let writer;
  let moto;
  let oddFiles;

  /** The machines have no Python, so the host's runs on their files. */
  async function python(name, script) {
    const pid = (await sh('docker', ['inspect', '-f', '{{.State.Pid}}', session.container(name)])).stdout.trim();
    const output = await sh('python3', ['-c', `import os; os.chdir('/proc/${pid}/root${VOLUME}/_data')${script}`]);
    expect(output.code, output.stderr).toBe(0);
    return output.stdout;
  }

  async function expectRows(name, acknowledged = [...writer.acknowledged]) {
    const address = await addressOf(name);
    const text = await until(`PostgreSQL on ${name}`, 120_000, () => query(address, 'select id from rows'));
    const rows = new Set(text.split('\n').map(Number));
    expect(acknowledged.length).toBeGreaterThan(0);
    expect(acknowledged.filter((id) => !rows.has(id))).toEqual([]);
  }

  async function awaitWrites() {
    const before = writer.acknowledged.length;
    await until('more rows', 120_000, async () => writer.acknowledged.length > before + 2);
  }

  beforeAll(async () => {
    moto = await startMoto();
    await fetch(`${moto.url}/backups`, { method: 'PUT' });
    Object.assign(session.env, {
      AWS_ENDPOINT_URL: moto.url,
      AWS_ACCESS_KEY_ID: 'id',
      AWS_SECRET_ACCESS_KEY: 'secret',
    });
  }, 180_000);

  afterAll(async () => {
    await writer?.stop();
    await session.tried('cluster rm --yes --force volumes');
    await session.close();
    await sh('docker', ['image', 'rm', '-f', IMAGE]);
    await moto?.close();
  }, 180_000);

  test('a database is deployed and takes writes', async () => {
    write('belt.cluster.yml', clusterFile('1gb'));
    write('compose.yaml', JSON.stringify(COMPOSE));
    writePostgresContext(path.join(session.folder, 'db'));
    await session.belt('apply --yes');
    await session.belt('deploy --build --healthy-for 1s');
    expect(await pinned()).toEqual(['node1']);
    addresses.push(await addressOf('mg0'), await addressOf('node1'));
    writer = new PostgresWriter(addresses);
    await awaitWrites();
    await python('node1', ODD_FILES);
    oddFiles = await python('node1', DESCRIBE_FILES);
    expect(oddFiles).toMatch(/'hard' 0o104751 1234 5678 \(4, 2, .*'user.note': b'kept'/);
  });

  test('when the target disk fills up after the service has stopped, the service starts on its old node', async () => {
    const incoming = `${VOLUME}/belt-incoming`;
    await inMachine(
      'mg0',
      `docker volume create shop_data && mkdir ${incoming} && mount -t tmpfs -o size=150m none ${incoming}`,
    );
    const grow = `docker exec ${session.container('node1')} sh -c 'yes | head -c 160000000 >${VOLUME}/_data/large'`;
    const { stderr } = await disturb('mg0', '^copying the last changes', grow);
    expect(stderr).toMatch(/^disk: .*No space left/);
    expect(await inMachine('mg0', `ls -A ${incoming} && umount ${incoming}`)).toBe('');
    await inMachine('node1', `rm ${VOLUME}/_data/large`);
    expect(await pinned()).toEqual(['node1']);
    await awaitWrites();
    await expectRows('node1');
  });

  test('a move that is killed at ten points never has two homes, and a rerun finishes it with every row', async () => {
    const homes = [];
    for (const point of KILL_POINTS) {
      const { code, stderr } = await disturb('mg0', point, 'kill -9 $PPID');
      expect([point, code === 0, stderr]).toEqual([point, false, '']);
      homes.push((await pinned()).join());
    }
    expect(homes).toEqual([...Array(4).fill('node1'), ...Array(5).fill(''), 'mg0']);
    await session.belt('volume move shop_data mg0');
    await awaitWrites();
    await expectRows('mg0');
    expect(await python('mg0', DESCRIBE_FILES)).toBe(oddFiles);
    expect(await json('volume ls --all node1')).toMatchObject([{ name: 'shop_data.moved', status: 'disposable' }]);
    expect((await json('deploy --dry-run')).changes.map(({ change }) => change)).toEqual(['unchanged', 'unchanged']);
  });

  test('rm removes the old copy, and refuses the one in use', async () => {
    expect(await json('volume rm shop_data --node node1 --yes')).toEqual({ volume: 'shop_data.moved', node: 'node1' });
    expect(await session.tried('volume rm shop_data --node mg0 --yes --force')).toMatchObject({
      code: 5,
      stderr: expect.stringContaining('shop_db'),
    });
  });

  test('the age of an archive in S3 is reported', async () => {
    await archivesIn(session, { volumes: ['shop_files'], to: 's3://backups/shop' });
    const files = (await json('volume ls')).find(({ name }) => name === 'shop_files');
    expect(files).toMatchObject({ node: 'mg0', backupAt: expect.any(String) });
  });

  test('a drain is refused if a volume cannot move, and a move is relayed if the nodes cannot connect', async () => {
    expect(await session.tried('swarm drain mg0 --move-volumes')).toMatchObject({
      code: 5,
      stderr: expect.stringMatching(/shop_files.*node\.role==manager/),
    });
    await inMachine('node1', 'iptables -I INPUT -p tcp --dport 2377 -j DROP');
    const { code, stderr } = await session.tried('volume move shop_data node1');
    expect([code, stderr]).toEqual([0, expect.stringContaining('through this computer')]);
    await awaitWrites();
    await expectRows('node1');
  });

  test('a group with move_volumes replaces the machine of the database without --force', async () => {
    write('belt.cluster.yml', clusterFile('2gb'));
    await session.belt('apply --yes');
    expect((await session.nodes()).map(({ name }) => name)).toEqual(['mg0', 'node2']);
    expect(await pinned()).toEqual(['node2']);
    addresses[1] = await addressOf('node2');
    await awaitWrites();
    await expectRows('node2');
  });

  test('after the loss of every machine, one restore brings back every acknowledged row, and names a damaged volume', async () => {
    await session.belt('backup create');
    await awaitWrites();
    // The archives of an earlier release are newer, so the restore uses them.
    const acknowledged = [...writer.acknowledged];
    await archivesIn(session);
    await awaitWrites();
    await writer.stop();
    await sh('docker', ['rm', '-fv', session.container('mg0'), session.container('node2')]);
    const folder = path.join(session.folder, '.belt/volumes/backups', session.tag.clusterId, 'volumes/shop_files');
    const archive = path.join(
      folder,
      readdirSync(folder).find((name) => name.endsWith('.age')),
    );
    writeFileSync(archive, readFileSync(archive).subarray(0, -1));

    const { code, stdout, stderr } = await session.tried('backup restore latest --create --yes --json');
    console.log(stderr);
    expect(code).toBe(3);
    expect(stderr).toMatch(/shop_files.*shop_files stays stopped/);
    const volumes = Object.fromEntries(JSON.parse(stdout).volumes.map(({ volume, status }) => [volume, status]));
    expect(volumes).toEqual({ shop_data: 'restored', shop_files: 'failed' });
    expect(JSON.parse(stdout).services.unhealthy).toContainEqual(
      expect.objectContaining({
        name: 'shop_files',
        error: expect.stringContaining('belt backup restore --volume shop_files'),
      }),
    );
    await expectRows('node2', acknowledged);
    expect(await python('node2', DESCRIBE_FILES)).toBe(oddFiles);
    expect(await inMachine('mg0', 'docker ps -aq --filter volume=shop_files')).toBe('');
  });

  test('the stopped service starts once its volume is restored from S3, and existing data is never overwritten', async () => {
    expect(await session.tried('deploy')).toMatchObject({
      code: 5,
      stderr: expect.stringContaining('restore of volume shop_files on mg0 has not finished'),
    });
    await session.belt('backup restore --volume shop_files --from s3://backups/shop');
    const read = () => inMachine('mg0', 'cd /var/lib/docker/volumes/shop_files/_data && cat dump && wc -l <starts');
    await until('the second start', 60_000, async () => (await read()) === 'dumped\n2\n');
    expect(await session.tried('backup restore --volume shop_data --yes')).toMatchObject({
      code: 5,
      stderr: expect.stringContaining('--overwrite'),
    });
  });
});
