/** The steps that require Docker Engine. Each part has one manager and one worker, on the `docker` driver. */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import path from 'node:path';

import { writeWebContext } from '../../test/e2e/stack-images.ts';
import { OWN_MACHINES } from '../../test/shared-cache.ts';
import { find, type Site } from './site.ts';

const ADDRESS = /\d+\.\d+\.\d+\.\d+/;
const QUICKLY = '--healthy-for 1s';
const INSTALL_RESTIC = 'command -v restic || { apt-get update -qq && apt-get install -qq -y restic; }';
/** For each unit of `scale`. */
const SIZE = { replicas: 2, files: 500, logLines: 5_000, variables: 10 } as const;

const imageOf = (part: string): string => `belt-bench-${part}-${process.pid}`;

function useEngine(site: Site): void {
  const host = process.env['DOCKER_HOST'];
  Object.assign(site.env, OWN_MACHINES, { DOCKER_API_VERSION: '1.41' }, host && { DOCKER_HOST: host });
}

export async function startSwarm(site: Site, part: string): Promise<void> {
  useEngine(site);
  writeWebContext(path.join(site.folder, 'web'), 'hello');
  site.write('backups/.keep', '');
  site.cleanup.defer(() => spawnSync('docker', ['image', 'rm', '--force', imageOf(part)]));

  await site.prepare(`cluster new --driver docker --define image=debian-13-docker ${part}${process.pid}`);
  await site.prepare('create 1gb mg0 node1 --region a');
  await site.prepare('swarm init mg0');
  await site.prepare('swarm join mg0 node1');
  // Otherwise the first backup would install it.
  await site.prepare('exec mg0 node1 -- sh -c', { args: [INSTALL_RESTIC] });
}

function serviceOf(image: string, script: string, deploy: object = {}): object {
  const command = ['sh', '-c', `${script}; exec httpd -f -p 80 -h /www`];
  return { build: 'web', image, command, stop_grace_period: '0s', deploy: { endpoint_mode: 'dnsrr', ...deploy } };
}

/** Writes a stack with `scale` databases, each with a volume, beside a web service and one that has a long log. */
function writeStack(site: Site, scale: number, release: number): void {
  const image = imageOf('stacks');
  const web = { replicas: SIZE.replicas * scale, update_config: { parallelism: 0 } };
  const services = {
    web: serviceOf(image, `echo release ${release}`, web),
    log: serviceOf(image, `seq ${SIZE.logLines * scale}`),
  };
  const volumes = {};
  for (let number = 1; number <= scale; number += 1) {
    const files = number === 1 ? SIZE.files * scale : 1;
    const fill = `[ -e /data/1 ] || for name in $$(seq ${files}); do echo $$name >/data/$$name; done`;
    services[`db${number}`] = { ...serviceOf(image, fill), volumes: [`data${number}:/data`] };
    volumes[`data${number}`] = {};
  }
  site.write('compose.yaml', { name: `shop${scale}`, services, volumes });
}

export async function stacks(site: Site, scale: number): Promise<void> {
  const stack = `shop${scale}`;
  const variables = Array.from({ length: SIZE.variables * scale }, (_, number) => `KEY${number}=value`);

  writeStack(site, scale, 1);
  await site.belt('stack config');
  await site.belt(`stack deploy ${QUICKLY}`);
  await site.belt(`deploy ${QUICKLY}`);
  writeStack(site, scale, 2);
  await site.call('previewDeploy', {});
  await site.call('deployStack', { healthyFor: '1s' });
  await site.call('previewRollback', { stack });
  await site.belt(`stack rollback ${stack} ${QUICKLY}`);
  await site.belt('stack env set', { args: variables });

  for (const list of ['stack ls', 'stack ps', 'stack history', 'service ls', 'service ps', 'image ls', 'volume ls'])
    await site.belt(list);
  for (const report of ['top services', 'top tasks', 'domain ls', 'swarm status', 'metrics', 'env mg0'])
    await site.belt(report);
  await site.belt('doctor', { exits: [0, 1] });
  await site.belt('docker service ls');
  await site.belt(`service logs ${stack}_log --since 1h`);
  await site.belt(`service exec ${stack}_web -- true`);
  await site.belt(`service run ${stack}_web -- true`);
  await site.belt(`service forward ${stack}_web 18080:80`, { serves: true });
  await site.belt(`service restart ${stack}_web ${QUICKLY}`);

  await site.belt(`stack token ci${scale} --stack ${stack}`);
  await site.call('issueToken', { name: 'robot', stacks: [stack] });
  await site.call('listTokens');
  await site.call('revokeToken', { name: 'robot' });

  await data(site, scale);

  await site.belt('swarm drain node1');
  await site.prepare('swarm activate node1');
  await site.belt('swarm rebalance');
  await site.belt(`image push ${imageOf('stacks')}`);
  await site.belt(`stack rm ${stack}`);
  await site.belt(`volume rm ${stack}_data1 --node mg0 --force`);
  await site.belt('image prune');
}

async function data(site: Site, scale: number): Promise<void> {
  const volume = `shop${scale}_data1`;

  await site.belt(`backup create --to ${path.join(site.folder, 'backups')}`);
  await site.belt('backup show');
  await site.belt('backup verify --read-data');
  await site.belt(`backup extract latest --volume ${volume} --to out${scale}`);
  await site.call('extractBackup', { volume, to: `copy${scale}` });
  await site.belt('backup drill');
  await site.call('restoreVolume', { volume, overwrite: true });
  await site.call('previewVolumeMove', { volume, to: 'mg0' });
  await site.belt(`volume move ${volume} mg0`);
}

/** Commands whose input has no size on two machines. */
export async function features(site: Site): Promise<void> {
  await startSwarm(site, 'features');

  await site.belt('snapshot node1 --label once');
  await site.belt('snapshot ls');
  await site.belt('snapshot rm node1@once');
  await site.belt('proxy config');
  await site.belt('proxy disable');
  await site.belt('monitor rm');
  await site.belt('swarm unlock-key --forget');

  await disks(site);
  await duties(site);

  await site.belt('network migrate mesh --allow-quorum-loss');
  await site.belt('network rotate');
  await site.belt('snapshot prepare 1gb --region a');
}

async function disks(site: Site): Promise<void> {
  const db = { ...serviceOf(imageOf('features'), 'date >>/data/rows'), volumes: ['data:/data'] };
  const volumes = { data: { labels: { 'belt.disk': '1gb' } } };
  site.write('compose.yaml', { name: 'shop', services: { db }, volumes });
  const diskIds = async (): Promise<string[]> => (await site.prepare('disk ls -q')).split('\n').filter(Boolean);

  await site.prepare(`deploy ${QUICKLY}`);
  await site.belt('disk ls');
  const [former] = await diskIds();
  await site.prepare(`backup create --to ${path.join(site.folder, 'backups')}`);
  await site.prepare('backup restore --volume shop_data --overwrite');
  const restored = (await diskIds()).find((id) => id !== former);

  await site.belt(`disk use ${former} node1 --volume shop_data`);
  await site.belt(`disk rm ${restored} --allow-data-loss`);
  await site.prepare('stack rm shop');
}

async function duties(site: Site): Promise<void> {
  const { startMinio } = await import('../../test/e2e/minio.ts');
  const gateway = find(ADDRESS, await site.prepare('ssh mg0 ip route show default'));
  const store = await startMinio(site.folder, gateway);
  Object.assign(site.env, store.env);

  try {
    await site.belt('backup schedule --every 1h --to s3://backups/shop');
    await site.belt('log-store enable --to s3://backups/logs');
    await site.belt('log-store key');
    await site.belt('log-store disable');
    await site.call('scheduleBackups', null);

    site.write('dns.sh', '#!/bin/sh\necho example.test. 3600 NS ns.example.test.\n', 0o700);
    await site.belt('dns enable --provider command --zone example.test --command dns.sh');
    await site.belt('dns disable');
  } finally {
    await store.stop();
  }
}

/** Adopts two servers, which a cluster in another folder rents out. */
export async function servers(site: Site): Promise<void> {
  const provider = { folder: 'provider' };
  const cluster = `servers${process.pid}`;
  useEngine(site);

  await site.prepare(`cluster new --driver docker --define install_at_boot=false ${cluster}`, provider);
  try {
    await site.prepare('create 1gb vps1 vps2 --image debian-13-docker', provider);
    await site.prepare('exec vps1 vps2 -- systemctl start docker', provider);
    site.write(
      '.ssh/id_ed25519',
      readFileSync(path.join(site.otherProjects, `provider/.belt/${cluster}/ssh_key`), 'utf8'),
    );
    const manager = `root@${find(ADDRESS, await site.prepare('ip vps1', provider))}`;
    const hosts = `root@${find(ADDRESS, await site.prepare('ip vps2', provider))}`;

    await site.call('previewAdoption', { manager });
    await site.belt(`swarm adopt ${manager}`);
    await site.belt('cluster detach');
    await site.call('adoptSwarm', { manager });
    await site.call('detachCluster');

    // This comes last, because it moves the swarm to the mesh, and a swarm on the mesh cannot be detached.
    await site.prepare(`swarm adopt ${manager}`);
    await site.call('previewAddServers', { hosts });
    await site.belt(`swarm add ${hosts}`);
    await site.belt('network secure');
  } finally {
    await site.prepare(`cluster rm ${cluster} --force`, provider);
  }
}
