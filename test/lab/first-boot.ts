/** A cluster whose machines run Debian's cloud-init on a user's `#cloud-config` file, behind the cloud's firewall. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import { connect } from '../../drivers/docker/driver.ts';
import { generateSshKeyPair } from '../../src/ssh/key-pair.ts';
import { startRegistry } from '../e2e/npm-registry.ts';
import { OPTIONS, sh, until } from '../e2e/stage.ts';
import { webArchive } from './image.ts';
import { Lab } from './lab.ts';
import { containerName } from './machines.ts';
import { OPERATOR } from './model.ts';
import { SCENARIOS, withScenario } from './scenarios.ts';

const OWNER = generateSshKeyPair('owner');
const WEB_IMAGE = 'belt-lab-web:1';

/** `manual` is the hardened file that the manual shows. */
export function cloudConfig(name) {
  const read = (file) => readFileSync(new URL(file, import.meta.url), 'utf8');
  const text =
    name === 'manual'
      ? /```yaml\n(#cloud-config\n.*?)```/s.exec(read('../../docs/guides/clouds.md'))[1]
      : read(`cloud-configs/${name}.yaml`);
  return text.replaceAll(/OWNER_KEY|ssh-ed25519 AAAA\.\.\..*/g, OWNER.publicKey.trim());
}

/** The front end runs on the manager, and serves what it has fetched from the worker over the overlay network. */
const COMPOSE = `name: shop
services:
  front:
    image: ${WEB_IMAGE}
    init: true
    command: [sh, -c, 'httpd -p 80 -h /www; while :; do wget -T 3 -qO /www/next back && mv /www/next /www/index.html; sleep 1; done']
    ports: [{ target: 80, published: 8080, mode: host }]
    deploy: { endpoint_mode: dnsrr, placement: { constraints: [node.role == manager] } }
  back:
    image: ${WEB_IMAGE}
    init: true
    hostname: '{{.Node.Hostname}}'
    command: [sh, -c, 'hostname >/www/index.html; exec httpd -f -p 80 -h /www']
    deploy: { endpoint_mode: dnsrr, placement: { constraints: [node.role == worker] } }
`;

export class FirstBootSite {
  constructor(session, cloud) {
    this.session = session;
    this.cloud = cloud;
  }

  write(name, text) {
    writeFileSync(path.join(this.session.folder, name), text, { mode: 0o600 });
  }

  /** Writes the cluster file, for one manager and `workers`. */
  declare(text, { sshUser, workers = 1, more = '' } = {}) {
    const region = this.cloud === 'ec2' ? 'eu-west-1' : 'fra1';
    this.write('cloud-init.yaml', text);
    this.write(
      'belt.cluster.yml',
      `cluster: shop
cloud_init: cloud-init.yaml
open: ['8080']
${sshUser === undefined ? '' : `ssh_user: ${sshUser}`}
groups:
  managers: { role: manager, topology: 1/1, size: 2gb, names: 'mg[0:9]', regions: [${region}] }
  web: { count: ${workers}, size: 2gb, names: 'web[1:9]', regions: [${region}] }
${more}`,
    );
  }

  /** The machine in the lab. On EC2, its host name is not its name. */
  async host(name) {
    const address = (await this.session.beltQuietly(`ip ${name}`)).stdout.trim();
    return this.session.lab.hosts().find(({ publicIpv4 }) => publicIpv4 === address);
  }

  /** Runs a script as root at the machine's console, without belt or SSH. */
  async console(name, script) {
    return sh('docker', ['exec', containerName((await this.host(name)).name), 'sh', '-c', script]);
  }

  /** Docker's own list of the nodes, such as `mg0 Ready Active`. */
  async dockerNodes() {
    const { stdout } = await this.console(
      'mg0',
      'docker node ls --format "{{.Hostname}} {{.Status}} {{.Availability}}"',
    );
    return stdout.trim().split('\n');
  }

  /** Logs in with OpenSSH and the key that the file lists. */
  async ownerLogsIn(name, user) {
    this.write('owner', OWNER.privateKey);
    const options =
      '-i owner -o IdentitiesOnly=yes -o BatchMode=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null';
    const { publicIpv4 } = await this.host(name);
    const login = `ssh ${options} ${user}@${publicIpv4} id -un`;
    // ufw limit admits five connections in 30 s, and belt has used some.
    return (await this.session.shell(`${login} || { sleep 31; ${login}; }`)).stdout.trim();
  }

  async deploy() {
    const docker = connect(OPTIONS);
    if ((await docker.listImages({ filters: { reference: [WEB_IMAGE] } })).length === 0) {
      this.write('web.tar', await webArchive(docker, OPTIONS, AbortSignal.timeout(600_000)));
      assert.equal((await sh('docker', ['import', path.join(this.session.folder, 'web.tar'), WEB_IMAGE])).code, 0);
    }

    this.write('compose.yaml', COMPOSE);
    await this.session.belt('deploy --yes', { DOCKER_HOST: process.env['DOCKER_HOST'] ?? '' });
  }

  /** Waits until a visitor of the manager gets the page of this worker. */
  async expectPageFrom(worker) {
    const { publicIpv4 } = await this.host('mg0');
    await until(`the page of ${worker} is served`, 120_000, async () => {
      const { stdout } = await this.session.shell(`curl -sm 5 --noproxy '*' http://${publicIpv4}:8080/`);
      return stdout.trim() === worker;
    });
  }
}

/** `image` is `plain` for machines without Docker. */
export async function withFirstBootSite({ cloud = 'digitalocean', image = 'cloud-init' }, action) {
  await withScenario(SCENARIOS[cloud], await Lab.open(image), async (session) => {
    const registry = await startRegistry({ host: OPERATOR });
    Object.assign(session.env, { npm_config_registry: registry.url });
    await action(new FirstBootSite(session, cloud)).finally(registry.close);
  });
}

/** The main job with this file: two ready nodes, the owner's own login, a deployment across both, and a backup. */
export async function runMainJob(site, { file, sshUser, owner = sshUser ?? 'root', more }) {
  const { session } = site;
  site.declare(cloudConfig(file), { sshUser, more });

  await session.belt('apply --yes');
  assert.deepEqual(await site.dockerNodes(), ['mg0 Ready Active', 'web1 Ready Active']);
  assert.equal(await site.ownerLogsIn('web1', owner), owner);

  await site.deploy();
  await site.expectPageFrom('web1');
  await session.belt('backup create --to safe --name first');
  await session.belt('backup verify first --from safe');
  await session.belt('plan --detailed-exitcode');
}
