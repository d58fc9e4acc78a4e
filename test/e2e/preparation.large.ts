/** Machines of the docker driver that prepare themselves at boot, when their settings change or a step fails. */
import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { Session } from './session.ts';
import { sh, skipReason } from './stage.ts';

/** The first installation on the machine named `faulty` fails. */
const CLOUD_INIT = `#cloud-config
write_files:
  - path: /etc/apt/apt.conf.d/99-fault
    content: 'DPkg::Pre-Invoke { "[ $(hostname) != faulty ] || ! mkdir /run/has-failed"; };'
runcmd:
  - sleep 3; command -v dockerd >/srv/engine-before-runcmd
`;

describe.skipIf(skipReason !== null)('the preparation at boot', () => {
  const user = new Session('preparation');
  const stepsOf = async (name) =>
    JSON.parse(await user.belt(`bootstrap ${name} --json`))[0].steps.map(({ step }) => step);

  beforeAll(async () => {
    writeFileSync(`${user.folder}/cloud-init.yml`, CLOUD_INIT);
    await user.belt('cluster new --driver docker preparation');
    await user.belt(
      `cluster update cloud_init=cloud-init.yml 'engine_config={"mtu":1400,"data-root":"/var/lib/docker/a"}'`,
    );
    await user.belt('create 1gb sound faulty');
  });
  afterAll(() => user.close());

  test("runs after the user's commands, and a bootstrap applies an engine_config that has changed since", async () => {
    await user.belt(`cluster update 'engine_config={"log-driver":"local"}'`);

    expect(await stepsOf('sound')).toEqual(['engine-config', 'agent', 'configuration', 'service', 'certificate']);
    expect(await user.on('sound', 'cat /srv/engine-before-runcmd')).toBe('');
    const info = await user.on('sound', 'docker info -f "{{.LoggingDriver}} {{.DockerRootDir}}"');
    expect(info).toBe('local /var/lib/docker\n');
  });

  test('a failed installation is reported, and repeated over SSH', async () => {
    const { code, stderr } = await user.tried('swarm init faulty');

    expect(code, stderr).toBe(0);
    expect(stderr).toMatch(/preparation at boot failed on faulty.*runtime: .*Pre-Invoke/);
  });

  test('the first login has replaced the temporary host key, and has also carried the CA', async () => {
    const { body } = JSON.parse(readFileSync(`${user.folder}/.belt/preparation/state.json`, 'utf8'));
    const log = await sh('docker', ['exec', user.container('faulty'), 'journalctl', '-q', '-u', 'ssh']);

    expect(body.hostKeys.faulty).toMatchObject({ source: 'bootstrap', keys: [expect.any(String)] });
    expect(log.stdout.match(/Accepted publickey/g)).toHaveLength(1);
  });

  test('a bootstrap removes a machine_proxy that is no longer set', async () => {
    const traces = 'docker info | grep -i proxy; grep -rl 127.0.0.1:22 /etc/environment /etc/systemd; true';
    // belt only requires that the proxy accepts a connection.
    await user.belt('cluster update machine_proxy=http://127.0.0.1:22');
    await user.belt('bootstrap sound');
    expect(await user.on('sound', traces)).toMatch(/HTTP Proxy.*environment.*belt-proxy.conf/s);

    await user.belt('cluster update machine_proxy=');
    expect(await stepsOf('sound')).toContain('proxy');
    expect(await user.on('sound', traces)).toBe('');
  });

  test('does not run again at the next boot', async () => {
    await user.belt('restart sound --yes');

    const { stdout, stderr } = await user.tried('bootstrap sound --json');
    expect(JSON.parse(stdout)).toMatchObject([{ ok: true, steps: [] }]);
    expect(stderr).not.toContain('ufw limit');
    await user.on('sound', 'test ! -e /run/belt-preparation');
  });
});
