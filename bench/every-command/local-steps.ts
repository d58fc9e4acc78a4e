/** The steps that require no engine. Each part has 4 workers for each unit of `scale`, on the `local` driver. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import path from 'node:path';

import { find, type Site } from './site.ts';

const WORKERS = 4;
const MANAGERS = 'mg[0:2]';

const range = (prefix: string, count: number): string => `${prefix}[1:${count}]`;

export async function machines(site: Site, scale: number): Promise<void> {
  const nodes = range('node', WORKERS * scale);
  const extra = range('extra', WORKERS * scale);

  await site.belt('cluster new other');
  await site.belt('cluster new shop');
  await site.belt(`create 512mb ${nodes} --region a,b`);
  await site.belt('ls');
  await site.belt('status');
  await site.belt(`ip ${nodes}`);
  await site.belt('active node1');
  await site.belt(`exec ${nodes} -- true`);
  await site.belt('ssh node1 true');
  site.write('motd', 'hello\n'.repeat(10_000));
  await site.belt(`cp motd ${nodes}:motd`);
  await site.belt('ssh-config');
  await site.belt('inventory');
  await site.belt('sizes');

  for (const action of ['stop', 'start', 'restart', 'pause', 'unpause', 'kill']) await site.belt(`${action} ${nodes}`);
  await site.belt(`resize ${nodes} 1gb`);
  await site.prepare(`start ${nodes}`);

  await site.call('previewCreate', { size: '512mb', names: extra });
  await site.call('createMachines', { size: '512mb', names: extra });
  await site.call('listMachines');
  await site.call('previewRemove', extra);
  await site.call('removeMachines', extra);

  await site.belt(`bootstrap ${nodes}`);
  await site.belt('swarm init node1');
  await site.belt('context');
  await site.belt('cluster ls');
  await site.belt('cluster use other');
  await site.belt('use shop');
  await site.belt('cluster update concurrency=60');
  await site.belt('cluster config');

  const key = find(/age1\w+/, await site.prepare('cluster import'));
  await site.belt(`cluster export alice.age --to ${key}`);
  await site.belt('cluster import', { args: [path.join(site.folder, 'alice.age')], folder: 'alice' });

  await site.belt('--help');
  await site.belt('driver ls');
  await site.belt('topology 5/3');
  await site.belt('completion bash');
  await site.belt('-d ec2 controller policy', { folder: 'empty' });
  await site.belt('stack init hello', { folder: 'empty' });

  await site.belt(`rm node[2:${WORKERS * scale}]`);
  await site.belt('cluster rm shop');
  if (scale === 1) await site.belt('driver test local', { folder: 'empty' });
}

export async function swarm(site: Site, scale: number): Promise<void> {
  const count = WORKERS * scale;
  const nodes = range('node', count);
  const half = range('node', count / 2);
  const otherHalf = `node[${count / 2 + 1}:${count}]`;

  await site.prepare(`create 512mb ${MANAGERS} ${nodes} spare --region a,b,c`);
  await site.call('previewForm', { topology: '3/3', names: MANAGERS });
  await site.belt(`swarm form 3/3 ${MANAGERS}`);
  await site.call('previewJoin', { by: 'mg0', names: nodes });
  await site.belt(`swarm join mg0 ${nodes}`);

  await site.belt('swarm nodes');
  await site.belt('swarm status');
  await site.call('listNodes');
  await site.call('swarmStatus');
  await site.belt('doctor');
  await site.belt(`logs ${nodes}`);
  await site.belt('top');
  await site.belt('top nodes');
  await site.belt('metrics');
  await site.belt('dashboard --no-open', { serves: true });
  await site.belt('network');
  await site.belt('network --check');
  await site.belt('network apply');
  await site.belt('lb ls');
  await site.belt('swarm token worker --rotate');

  await site.belt(`swarm label ${nodes} disk=ssd`);
  await site.belt(`swarm availability pause ${nodes}`);
  await site.belt(`swarm activate ${nodes}`);
  await site.call('previewDrain', { names: half });
  await site.call('drainNodes', { names: half });
  await site.call('activateNodes', { names: half });
  await site.belt('swarm promote node[1:2]');
  await site.belt('swarm demote node[1:2]');
  await site.belt('swarm lead mg1');

  await site.call('previewUpgrade', { names: half, reboot: true });
  await site.belt(`swarm upgrade --reboot --healthy-for 1s --parallel 50% ${half}`);
  await site.call('upgradeNodes', { names: nodes, agent: true, healthyFor: '1s' });

  await site.belt('certs ls');
  await site.belt(`certs renew ${nodes}`);
  await site.belt('certs operator alice');
  await site.belt('certs revoke alice');
  await site.belt('certs rotate');
  await site.belt('ssh-key rotate');

  await site.belt('swarm journal');
  await site.belt('init --from-cluster --force');
  await site.belt(`swarm remove ${otherHalf}`);
  await site.belt('swarm replace node1 spare');
  await site.belt(`swarm leave node[2:${count / 2}]`);
  await site.belt('destroy');
}

export async function groups(site: Site, scale: number): Promise<void> {
  const count = WORKERS * scale;
  const declare = (size: string): void =>
    site.write('belt.cluster.yml', {
      cluster: 'shop',
      driver: 'local',
      groups: {
        managers: { role: 'manager', topology: '3/3', regions: ['a', 'b', 'c'], size: '512mb', names: 'mg[0:9]' },
        web: { count: count / 2, regions: ['a'], size: '512mb' },
        batch: { count: count / 4, regions: ['b'], size, update: { healthy_for: '1s', parallel: '50%', surge: '50%' } },
      },
    });

  await site.belt('init shop', { folder: 'new' });
  declare('512mb');
  await site.belt('apply');
  await site.belt('plan');
  await site.call('planCluster');
  declare('1gb');
  await site.call('applyCluster');
  await site.belt('group rollback batch');
  await site.belt(`group scale web=${(count * 3) / 4}`);
  await site.belt('group ls');
  await site.belt('group show web');
  await site.belt('group history web');
  await site.belt('group pause web');
  await site.belt('group resume web');
  await site.belt('keep --once');

  await controller(site);

  await site.belt('group rm batch');
  await site.belt('group unmanage web');
}

async function controller(site: Site): Promise<void> {
  await using webhook = createServer((_request, response) => response.end());
  await once(webhook.listen(0, '127.0.0.1'), 'listening');
  site.env['BELT_NOTIFY_WEBHOOK'] = `http://127.0.0.1:${webhook.address().port}/`;

  await site.belt('controller install');
  await site.belt('controller status');
  await site.belt('controller logs');
  await site.belt('notify enable');
  await site.belt('notify test');
  await site.belt('notify ls');
  await site.belt('notify disable');

  const id = JSON.parse((await site.call('createInvitation')) || '{}').id;
  await site.belt('swarm invite');
  await site.belt('swarm invitations');
  await site.call('listInvitations');
  await site.call('revokeInvitation', { id });
  await site.belt('controller uninstall');
}

export async function recovery(site: Site, scale: number): Promise<void> {
  const nodes = range('node', WORKERS * scale);
  const to = path.join(site.folder, 'backups');

  await site.prepare(`create 512mb ${MANAGERS} ${nodes} --region a,b,c`);
  await site.call('formSwarm', { topology: '3/3', names: MANAGERS });
  await site.call('joinSwarm', { by: 'mg0', names: nodes });

  site.write('backups/.keep', '');
  await site.prepare(`backup create --to ${to} --name first`);
  await site.call('createBackup', { name: 'second' });
  for (let backup = 0; backup < scale; backup += 1) await site.prepare('backup create');
  await site.belt('backup ls');
  await site.call('listBackups');
  await site.call('showBackup');
  await site.call('checkBackup');
  await site.belt('backup script');
  await site.belt('backup rm first');
  await site.call('removeBackups', { ids: 'second' });
  await site.belt('backup prune --keep 1');
  await site.call('pruneBackups', { keep: { last: 1 } });
  await site.call('abandonRestore');

  await site.prepare(`rm ${range('node', scale)} --force`);
  await site.call('previewRecover');
  await site.call('recover');

  await site.prepare('rm mg[1:2] --force');
  await site.call('previewRebuild', { create: true });
  await site.belt('swarm rebuild --create');

  await site.prepare('backup create');
  await site.prepare(`rm ${MANAGERS} --force`);
  await site.call('previewBackupRestore', { create: true });
  await site.belt('backup restore --create');
  await site.belt('recover');
}
