/** Node.js on servers without libatomic: new ones, and those of 0.9.0, which run Node.js 24. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { BELT } from '../program.ts';
import { releasedProgram } from '../release/released-agent.ts';
import { PINNED } from './npm-registry.ts';
import { Session } from './session.ts';
import { writeWebContext } from './stack-images.ts';
import { sh, skipReason, until } from './stage.ts';

const RELEASE_COMMIT = '958c7034';
const MANAGERS = ['mg0', 'mg1', 'mg2'];
const IMAGE = 'belt-test-runtime-web';
const OLD = 'v24.23.0';
const NEW = `v${PINNED.version}`;
const TIMEOUT_MS = 1_200_000;

const COMPOSE = `name: shop
services:
  web:
    image: ${IMAGE}
    build: web
    ports: [{ target: 80, published: 8080, mode: host }]
    deploy: { mode: global, endpoint_mode: dnsrr }
`;

const SOURCES = '/etc/apt/sources.list.d/machine.sources';
/** Nothing listens on this port of the machine. */
const CUT_MIRROR = `cp ${SOURCES} /root/sources && sed -i 's|//[^/]*|//127.0.0.1:9|' ${SOURCES}`;
const RESTORE_MIRROR = `cp /root/sources ${SOURCES}`;
/** Everything that a bootstrap writes, apart from the package manager's log. */
const FILES = 'find /opt/belt /etc/belt /etc/sysctl.d /etc/docker -type f 2>/dev/null | sort | xargs sha256sum';

class Site extends Session {
  /** Runs a script without belt, so that it also works while belt refuses the machine. */
  async inside(machine, script) {
    const { code, stdout, stderr } = await sh('docker', ['exec', this.container(machine), 'sh', '-c', script]);
    expect(code, `${machine}: ${script}\n${stderr}`).toBe(0);
    return stdout.trim();
  }

  insideEach(machines, script) {
    return Promise.all(machines.map((machine) => this.inside(machine, script)));
  }

  /** The version of the Node.js that each agent is running on. */
  runtimes(machines) {
    return this.insideEach(machines, '/proc/$(systemctl show -p MainPID --value belt-agent)/exe --version');
  }

  async fails(command) {
    const { code, stdout, stderr } = await this.tried(command);
    console.log(`$ belt ${command}\n${stdout}${stderr}`);
    expect(code).not.toBe(0);
    return stdout + stderr;
  }

  async deploy(page, machines) {
    writeFileSync(path.join(this.folder, 'compose.yaml'), COMPOSE);
    writeWebContext(path.join(this.folder, 'web'), page);
    await this.belt('deploy --build --healthy-for 1s --yes');
    await this.expectPage(page, machines);
  }

  async expectPage(page, machines) {
    for (const name of machines) {
      const address = (await this.tried(`ip ${name}`)).stdout.trim();
      expect(await until('the page', 120_000, async () => (await fetch(`http://${address}:8080/`)).text())).toBe(page);
    }
  }

  /** Creates a cluster with 0.9.0, takes its mirror away, and switches to today's belt. */
  async startReleased() {
    this.program = await releasedProgram(this.folder, RELEASE_COMMIT);
    await this.belt(`cluster new --driver docker ${this.cluster}`);
    await this.belt("create 1gb 'mg[0:2]' --region a,b,c --image debian-13-docker");
    await this.belt("swarm form 3/3 'mg[0:2]'");
    await this.deploy('first', MANAGERS);

    expect(await this.runtimes(MANAGERS)).toEqual([OLD, OLD, OLD]);
    await this.insideEach(MANAGERS, `! ldconfig -p | grep libatomic && ${CUT_MIRROR}`);
  }

  async close() {
    await super.close();
    await sh('docker', ['image', 'rm', '-f', IMAGE]);
  }
}

describe.skipIf(skipReason !== null)('a new server without libatomic', { timeout: TIMEOUT_MS }, () => {
  const site = new Site('runtime-new');

  beforeAll(async () => {
    await site.belt(`cluster new --driver docker ${site.cluster}`);
    await site.belt('cluster update install_at_boot=false');
    await site.belt('create 1gb mg0');
  }, TIMEOUT_MS);
  afterAll(() => site.close());

  test('stays unchanged if its mirror lacks the package, which the error names', async () => {
    await site.inside(
      'mg0',
      "printf 'Package: libatomic1\\nPin: version *\\nPin-Priority: -1\\n' >/etc/apt/preferences",
    );
    const before = await site.inside('mg0', FILES);

    expect(await site.fails('swarm init mg0')).toMatch(/no installation candidate.*Install the package libatomic1/s);
    expect(await site.inside('mg0', FILES)).toBe(before);
    await site.inside('mg0', '! command -v dockerd && rm /etc/apt/preferences');
  });

  test('gets it from the mirror, and then serves a deployment that is backed up', async () => {
    await site.belt('swarm init mg0');
    expect(await site.runtimes(['mg0'])).toEqual([NEW]);
    expect(await site.inside('mg0', 'apt-mark showmanual libatomic1')).toBe('libatomic1');

    await site.deploy('first', ['mg0']);
    await site.belt('backup create --to store --yes');
    expect(JSON.parse(await site.belt('backup verify --json'))).toMatchObject({ nodes: 1, services: 1 });
  });

  test('gets it at boot, together with Node.js and Docker', async () => {
    await site.belt('cluster update install_at_boot=true');
    await site.belt('create 1gb node1');

    const [{ steps }] = JSON.parse(await site.belt('bootstrap node1 --json'));
    expect(steps.map(({ step }) => step)).not.toEqual(
      expect.arrayContaining([expect.stringMatching(/runtime|engine/)]),
    );
    expect(await site.runtimes(['node1'])).toEqual([NEW]);
  });
});

describe.skipIf(skipReason !== null)('the upgrade of 0.9.0', { timeout: TIMEOUT_MS }, () => {
  const site = new Site('runtime-upgrade');
  const UPGRADE = "swarm upgrade --agent --healthy-for 1s --yes 'mg[0:2]'";
  const tasks = () => site.insideEach(MANAGERS, "docker inspect -f '{{.Id}} {{.State.StartedAt}}' $(docker ps -q)");
  let firstTasks;

  beforeAll(async () => {
    await site.startReleased();
    await site.belt('controller install --no-heal --yes');
    site.program = BELT;
    firstTasks = await tasks();
  }, TIMEOUT_MS);
  afterAll(() => site.close());

  test('changes no machine while one of them cannot get libatomic', async () => {
    await site.insideEach(['mg0', 'mg2'], RESTORE_MIRROR);
    const before = await site.insideEach(MANAGERS, FILES);

    expect(await site.fails(UPGRADE)).toMatch(/mg1: Node\.js requires libatomic\.so\.1.*package libatomic1 for Debian/);
    expect(await site.insideEach(MANAGERS, FILES)).toEqual(before);
  });

  test('rolls back if the new runtime does not start under systemd', async () => {
    const dropIn = '/etc/systemd/system/belt-agent.service.d';
    const hide = `printf '[Service]\\nInaccessiblePaths=-/usr/lib/%s-linux-gnu/libatomic.so.1\\n' $(uname -m)`;
    await site.inside('mg2', `mkdir ${dropIn} && ${hide} >${dropIn}/hide.conf && systemctl daemon-reload`);
    const before = await site.inside('mg2', FILES);

    const output = await site.fails('swarm upgrade --agent --healthy-for 1s --yes mg2');
    expect(output).toMatch(/libatomic.*previous agent is running again/s);
    expect(await site.runtimes(['mg2'])).toEqual([OLD]);
    expect(await site.inside('mg2', FILES)).toBe(before);

    await site.inside('mg2', `rm -r ${dropIn} && systemctl daemon-reload`);
    await site.stableAgent('mg2');
  });

  test('succeeds once the package is copied to the machine without a mirror, and restarts no task', async () => {
    await site.inside('mg2', 'cd /root && apt-get download -q libatomic1 && mv libatomic1_*.deb libatomic1.deb');
    const copy = `docker cp ${site.container('mg2')}:/root/libatomic1.deb - | docker cp - ${site.container('mg1')}:/root`;
    expect(await site.shell(copy)).toMatchObject({ code: 0 });
    // The machine has the package as a dependency of another one.
    await site.inside('mg1', 'dpkg -i /root/libatomic1.deb && apt-mark auto libatomic1');

    await site.belt(UPGRADE);
    expect(await site.runtimes(MANAGERS)).toEqual([NEW, NEW, NEW]);
    expect(await tasks()).toEqual(firstTasks);
    expect(await site.inside('mg1', 'apt-get -s autoremove')).not.toContain('libatomic1');

    const controller = "$(pgrep -f '^/opt/belt/node .*--controller run')";
    expect(await site.insideEach(MANAGERS, `/proc/${controller}/exe --version`)).toEqual([NEW, NEW, NEW]);
  });

  test('leaves a cluster that deploys and is backed up', async () => {
    await site.deploy('second', MANAGERS);
    await site.belt('backup create --to store --yes');
    await site.belt('controller status');
  });
});

describe.skipIf(skipReason !== null)('a cluster of 0.9.0 that cannot be upgraded', { timeout: TIMEOUT_MS }, () => {
  const site = new Site('runtime-kept');

  beforeAll(async () => {
    await site.startReleased();
    site.program = BELT;
  }, TIMEOUT_MS);
  afterAll(() => site.close());

  test('renews its certificates, gets a controller and is backed up', async () => {
    await site.belt("certs renew 'mg[0:2]'");
    await site.belt('controller install --no-heal --yes');
    await site.belt('backup create --to store --yes');

    expect(await site.runtimes(MANAGERS)).toEqual([OLD, OLD, OLD]);
  });

  test('recovers from a stopped agent and the loss of two managers', async () => {
    await sh('docker', ['rm', '-fv', site.container('mg1'), site.container('mg2')]);
    await site.inside('mg0', 'systemctl stop belt-agent');

    await site.belt('recover --yes');
    await site.shown('mg0', 3, 3);
    expect(await site.runtimes(MANAGERS)).toEqual([OLD, NEW, NEW]);
    await site.deploy('second', MANAGERS);
  });

  test('is restored with the remaining machine of 0.9.0 as its manager', async () => {
    await site.belt('swarm demote mg0 --force --yes');
    await site.belt('backup create --to store --yes');
    await site.belt('swarm leave mg0 --allow-data-loss --yes');
    await site.belt("rm 'mg[1:2]' --force --allow-data-loss --yes");

    await site.belt('backup restore latest --without-services --managers mg0 --yes');
    await site.shown('mg0', 1, 1);
    expect(await site.runtimes(['mg0'])).toEqual([OLD]);
  });
});
