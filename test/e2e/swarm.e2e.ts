/**
 * The README's fleet, from the installed package. Only node1 has to install Docker and libatomic. The machines cannot
 * reach the registry on this computer's loopback, so they get their runtime from belt.
 */
import { appendFileSync, copyFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { machine as architecture } from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { pinnedRuntime } from '../../src/bootstrap/runtime-download.ts';
import { buildVersion } from '../../src/swarm-agent/bundle.ts';
import { DASHBOARD_CHECK, ROOT } from '../install/context.ts';
import { dockerPortTests } from './docker-port.ts';
import { installPackage } from './installed-package.ts';
import { PINNED, PINNED_FILE, startRegistry } from './npm-registry.ts';
import { Session } from './session.ts';
import { writeWebContext } from './stack-images.ts';
import { sh, skipReason, until } from './stage.ts';

const ALL = ['mg0', 'mg1', 'mg2', 'node1', 'node2'];
const IMAGE = 'belt-test-package-web';
const VERSION = buildVersion();
const PINNED_SHA256 = pinnedRuntime(architecture()).sha256;
/** Node.js loads this library, and none of the machine's own programs does. */
const LIBRARY = `/usr/lib/${architecture()}-linux-gnu/libdl.so.2`;

const COMPOSE = `name: shop
services:
  web:
    image: ${IMAGE}
    build: web
    ports: [{ target: 80, published: 8080, mode: host }]
    deploy:
      mode: global
      endpoint_mode: dnsrr
      update_config: { parallelism: 2 }
      placement: { constraints: ['node.labels.belt.datacenter==docker:b'] }
`;

describe.skipIf(skipReason !== null)('the installed package', () => {
  const user = new Session('package');
  let registry;
  let installed;

  const json = async (command) => JSON.parse(await user.belt(`${command} --json`));
  const clearCache = () => rmSync(user.env.XDG_CACHE_HOME, { recursive: true });

  async function succeeds(script) {
    const { code, stdout, stderr } = await user.shell(script);
    expect(code, stdout + stderr).toBe(0);
    return stdout.trim();
  }
  const on = (machine, command) => succeeds(`docker exec ${user.container(machine)} ${command}`);

  async function fails(command) {
    const { code, stdout, stderr } = await user.tried(command);
    console.log(`$ belt ${command}\n${stdout}${stderr}`);
    expect(code).not.toBe(0);
    return stdout + stderr;
  }

  async function expectPinned(machines) {
    for (const name of machines) expect(await on(name, 'sha256sum /opt/belt/node'), name).toContain(PINNED_SHA256);
  }

  /** Changes a file of the package until the test ends, as a faulty release would. */
  function damage(name, change) {
    const file = path.join(installed, name);
    const text = readFileSync(file, 'utf8');
    onTestFinished(() => writeFileSync(file, text));
    writeFileSync(file, change(text));
  }

  async function deploy(page) {
    writeWebContext(path.join(user.folder, 'web'), page);
    await user.belt('deploy --build --healthy-for 1s --yes');

    const tasks = await user.docker('mg0', "service ps shop_web -f desired-state=running --format '{{.Node}}'");
    expect(tasks.trim().split('\n').sort()).toEqual(['mg1', 'node2']);
    for (const name of ['mg1', 'node2']) {
      const address = (await user.belt(`ip ${name}`)).trim();
      expect(await until('the page', 60_000, async () => (await fetch(`http://${address}:8080/`)).text())).toBe(page);
    }
  }

  user.failOnTimeouts();
  beforeAll(async () => {
    registry = await startRegistry();
    installed = await user.timed('pack and install', () => installPackage(user, registry));
    writeFileSync(path.join(user.folder, 'compose.yaml'), COMPOSE);

    // This computer may have the pinned release, so the user's Node.js gets another checksum.
    const ownNode = path.join(user.folder, 'prefix/bin/node');
    copyFileSync(process.execPath, ownNode);
    appendFileSync(ownNode, '\n');
  });
  afterAll(async () => {
    registry?.close();
    await user.close();
    await sh('docker', ['image', 'rm', '-f', IMAGE]);
  });

  test('has its commit, every template and example, the library and the dashboard', async () => {
    const { belt, commit, node } = await json('--version');
    expect(`${belt}+${commit}`).toBe(VERSION);
    expect(node).toBe(process.versions.node);

    for (const folder of ['templates', 'examples'])
      await succeeds(`diff -r '${ROOT}/${folder}' ${installed}/${folder}`);
    const script = `import * as belt from 'swarmbelt'; console.log(typeof belt.deployStack)`;
    expect(await succeeds(`cd prefix/lib && node --input-type=module -e "${script}"`)).toBe('function');
    await succeeds(`node '${DASHBOARD_CHECK}' belt`);
    await succeeds(`node --check ${installed}/dist/belt-exporter.mjs`);
  });

  test("simulated machines run on this computer's Node.js, without a download", async () => {
    registry.isDown = true;
    await succeeds(`set -e; mkdir -p simulated/.belt; cd simulated
      trap 'belt cluster rm default --yes' EXIT
      belt create 512mb mg0; belt swarm init mg0`);
  });

  test('creates machines from ranges', async () => {
    await user.belt('cluster new --driver docker package');
    await user.belt("create 1gb 'mg[0:2]' --region a,b,c --image debian-13-docker");
    await user.belt('create 1gb node1 --region a');
    await user.belt('create 1gb node2 --region b --image debian-13-docker');

    expect((await json('ls')).map(({ name }) => name)).toEqual(ALL);
  });

  test("offline, reports why this computer's Node.js does not start, and the way to the pinned one", async () => {
    await on('mg0', `mv ${LIBRARY} /root/`);
    const output = await fails('swarm init mg0');

    expect(output).toContain('libdl.so.2');
    expect(output).toContain('ECONNRESET');
    expect(output).toContain(`belt bootstrap --runtime ${path.basename(PINNED_FILE)} mg0`);
    expect(await on('mg0', 'ls /opt/belt')).toBe('');
  });

  test("offline, uses this computer's Node.js on a server where it starts", async () => {
    await on('mg0', `mv /root/libdl.so.2 ${LIBRARY}`);

    const [{ notes }] = await json('bootstrap mg0');
    expect(notes).toContainEqual(expect.stringContaining("gets this computer's Node.js"));
    await user.belt('swarm init mg0');
    expect(await on('mg0', '/opt/belt/node --version')).toBe(await succeeds('node --version'));

    const [again] = await json('bootstrap mg0');
    expect(again).toMatchObject({ steps: [], notes: expect.arrayContaining([expect.stringContaining('keeps its')]) });
  });

  test('bootstrap --runtime repairs the only manager, whose runtime does not start', async () => {
    await on('mg0', "sh -c 'cp --remove-destination /bin/false /opt/belt/node && systemctl restart belt-agent'");

    await user.belt(`bootstrap --runtime ${PINNED_FILE} mg0`);
    await expectPinned(['mg0']);
    await user.belt('service ls');
  });

  test('offline, recognizes the pinned runtime without its package', async () => {
    clearCache();
    const [{ steps, notes }] = await json('bootstrap mg0');
    expect(steps).toEqual([]);
    expect(notes.join()).not.toContain('Node.js');
  });

  test('forms 3/3 and joins workers with the downloaded runtime, and a later bootstrap changes nothing', async () => {
    registry.isDown = false;
    await user.belt("swarm form 3/3 'mg[0:2]'");
    await user.belt("swarm join mg0 'node[1:2]'");
    await user.shown('mg0', 3, 5);

    await expectPinned(ALL);
    expect(await on('node1', 'grep Commandline /var/log/apt/history.log')).toMatch(/install .* libatomic1$/m);
    expect(await json(`bootstrap ${ALL}`)).toMatchObject(ALL.map((name) => ({ name, ok: true, steps: [] })));
    const labels = await user.docker(
      'mg0',
      `node inspect -f '{{index .Spec.Labels "belt.datacenter"}}' ${ALL.join(' ')}`,
    );
    expect(labels.trim().split('\n')).toEqual(['docker:a', 'docker:b', 'docker:c', 'docker:a', 'docker:b']);
    // The exposure is 96 of 100 without the unit's restrictions.
    await on('mg0', 'systemd-analyze security --no-pager --threshold=25 belt-agent');
  });

  test('deploys a service to the nodes that its constraint selects', () => deploy('first'));

  describe('port 2376', () => dockerPortTests(user, 'mg0', 'web'));

  test('an upgrade to an agent that fails under systemd restores the previous one', async () => {
    const checksums = 'sha256sum /opt/belt/belt-agent.mjs /etc/systemd/system/belt-agent.service';
    const before = await on('node1', checksums);
    damage('dist/belt-agent.mjs', (text) => `${text}// the next release\n`);
    damage('templates/belt-agent.service', (text) => text.replace('AF_INET AF_INET6 ', ''));

    expect(await fails('swarm upgrade --agent node1 --yes')).toMatch(/EAFNOSUPPORT.*previous agent is running again/s);
    expect(await on('node1', checksums)).toBe(before);
    await on('node1', 'systemctl is-active belt-agent');
  });

  test('a rebooted manager returns by itself', async () => {
    user.expectOutage();
    await user.belt('restart mg2 --yes');
    await user.stable('mg2', 3, 5);
  });

  test('managers-lost.sh recovers from the loss of two managers', async () => {
    await succeeds(`docker rm -fv ${user.container('mg1')} ${user.container('mg2')}`);
    console.log(await succeeds(`sh ${installed}/examples/recovery/managers-lost.sh 2>&1`));

    await user.shown('mg1', 3, 5);
    await expectPinned(['mg1', 'mg2']);
  });

  test('the recovered swarm deploys and is backed up', async () => {
    await deploy('second');

    await user.belt('backup create --to store --yes');
    expect(await json('backup verify')).toMatchObject({ nodes: 5, services: 1 });
  });

  test('a controller that does not start leaves the previous one active', async () => {
    await user.belt('controller install --no-heal --yes');
    const revision = await on('mg0', 'cat /opt/belt/controller/revision');
    damage('templates/keeper/belt-controller.service', (text) =>
      text.replace('[Service]', '[Service]\nExecStartPre=/bin/false'),
    );

    expect(await fails('controller install --no-heal --yes')).toMatch(
      /status=1\/FAILURE.*previous controller is active again/s,
    );
    expect(await on('mg0', "sh -c 'cat /opt/belt/controller*/revision'")).toBe(revision);
    await user.belt('controller status');
  });

  test('the hello template gets the pinned runtime', async () => {
    await user.belt('stack init hello hello');
    expect(await succeeds('sha256sum hello/runtime/node')).toContain(PINNED_SHA256);
    expect(await succeeds('chroot hello/runtime /node --version')).toBe(`v${PINNED.version}`);
  });
});
