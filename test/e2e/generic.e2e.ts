/**
 * Hosts that exist already: machines of the docker driver, listed in `.belt.yml` under `generic:` and taken over by the
 * command line alone. Half of them are down, one refuses the key while it boots, one shows another host key than
 * before, and all of them outlive the cluster.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { createDriver } from '../../drivers/docker/driver.ts';
import type { Machine } from '../../src/machines/machine.ts';
import { SHARED_CACHE } from '../shared-cache.ts';
import { clear, clusterTag, make, OPTIONS, order, sh, skipReason, sshKey, until, type Said } from './stage.ts';
import { BELT } from '../program.ts';

/** Engines take a minute and are what other suites are about; `generic.large.ts` has them. */
const ENGINE = process.env['BELT_E2E'] === 'large' ? 'docker' : 'none';

describe.skipIf(skipReason !== null)('hosts that exist already', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-generic-'));
  const env: NodeJS.ProcessEnv = { ...process.env, HOME: folder, ...SHARED_CACHE, SHELL: '/bin/bash' };
  const driver = createDriver(OPTIONS);
  const tag = clusterTag('hosts');
  let hosts: Machine[] = [];
  let owner: Awaited<ReturnType<typeof sshKey>>;

  const tried = async (line: string): Promise<Said> => {
    const said = await sh('bash', ['-c', `"${BELT}" ${line}`], { cwd: folder, timeoutMs: 280_000, env });
    console.log(`$ belt ${line}   exit ${said.code}\n${said.stdout}${said.stderr}`.trimEnd());
    return said;
  };
  const belt = async (line: string): Promise<string> => {
    const said = await tried(line);
    expect(said.code, said.stderr).toBe(0);
    return said.stdout;
  };
  const address = (host: number): string => hosts[host]?.publicIpv4 ?? '';
  const power = async (action: 'kill' | 'start', ...which: number[]): Promise<void> => {
    for (const outcome of await driver.power(
      which.map((host) => hosts[host]?.id ?? ''),
      action,
      AbortSignal.timeout(60_000),
    ))
      if (!outcome.ok) throw outcome.error;
  };
  /** As the owner of the host, who is in already. */
  const on = async (host: number, command: string): Promise<string> => {
    const said = await until(`the owner on host ${host}`, 60_000, async () => {
      const tried = await owner.ssh(address(host), command);
      return tried.code !== 255 && tried;
    });
    expect(said.code, said.stderr).toBe(0);
    return said.stdout.trim();
  };
  const letIn = (host: number): Promise<string> =>
    on(
      host,
      `echo '${readFileSync(path.join(folder, '.belt/site/ssh_key.pub'), 'utf8').trim()}' >> /root/.ssh/authorized_keys`,
    );
  const status = async (): Promise<string[]> =>
    (JSON.parse(await belt('ls --json')) as Machine[]).map(
      ({ name, status: is, datacenter }) => `${name} ${is} ${datacenter}`,
    );

  beforeAll(async () => {
    owner = await sshKey(folder);
    hosts = await make(
      driver,
      order(
        tag,
        [
          ['h1', 'x'],
          ['h2', 'x'],
          ['h3', 'x'],
          ['h4', 'x'],
        ],
        owner.publicKey,
      ),
    );
    const [h1, ...rest] = hosts;
    const listed = [
      `{name: mg0, address: ${h1?.publicIpv4}, region: rack1}`,
      ...rest.map((host, at) => `{address: ${host.publicIpv4}, region: rack${(at % 2) + 1}}`),
    ];
    writeFileSync(
      path.join(folder, '.belt.yml'),
      `driver: generic\nengine: ${ENGINE}\ngeneric:\n  timeout: 1\n  hosts:\n${listed.map((line) => `    - ${line}\n`).join('')}`,
    );
    for (const host of hosts.keys()) await on(host, 'true');
    await belt('cluster new site');
  });
  afterAll(async () => {
    await clear(driver, tag);
    rmSync(folder, { recursive: true });
  });

  test('half of them down: the others are taken over, each that is missing is named', async () => {
    await power('kill', 2, 3);
    const said = await tried("create any mg0 'node[1:3]'");
    expect(said.code).toBe(3);
    expect(said.stderr).toMatch(
      /2 of 4 machines were not created:\n {2}node2: No free host.*\n {2}node3: No free host/,
    );
    for (const host of [2, 3]) expect(said.stderr).toContain(`${address(host)}:22`);
    expect(await status()).toEqual(['mg0 active generic:rack1', 'node1 active generic:rack1']);
    await power('start', 2, 3);
    for (const host of [2, 3]) await on(host, 'true');
    await belt("create any mg0 'node[1:3]'");
    expect((await status()).map((line) => line.split(' ')[1])).toEqual(['active', 'active', 'active', 'active']);
  });

  test('a key that is refused ends at once, and says how it is let in', async () => {
    const began = performance.now();
    const said = await tried('bootstrap mg0');
    expect([said.code, performance.now() - began < 20_000]).toEqual([1, true]);
    expect(said.stderr).toContain('rejected the SSH key for user root');
    expect(said.stderr).toContain(`ssh-copy-id -f -i ${folder}/.belt/site/ssh_key.pub -p 22 root@${address(0)}`);
    // Of all units: the journal does not learn whose a line is where its process has ended before it looks.
    const refusals = () => on(0, "journalctl -o cat | grep -c 'authenticating user root .*preauth' || true");
    // One login each: create looked for an existing swarm, and bootstrap did not retry.
    await until('the refusals are in the journal', 20_000, async () => Number(await refusals()) >= 2);
    expect(await refusals()).toBe('2');
    for (const host of hosts.keys()) await letIn(host);
    expect(await belt('bootstrap mg0')).toMatch(/^mg0: done: /);
  });

  test('bootstrapped, formed, joined: a swarm of hosts, those that went down left out', async () => {
    await power('kill', 3);
    const down = (await status()).find((line) => line.includes(' off '))?.split(' ')[0] ?? '';
    const names = ['node1', 'node2', 'node3'].filter((name) => name !== down);
    await belt(`swarm form 1/1 mg0`);
    const joined = await tried(`swarm join mg0 ${names.join(' ')}`);
    expect([joined.code, joined.stdout.trimEnd().split('\n').sort()], joined.stderr).toEqual([
      0,
      names.map((name) => `${name}: This node joined a swarm as a worker.`),
    ]);
    const nodes = JSON.parse(await belt('swarm nodes --json')) as {
      name: string;
      status: string;
      engine: string;
      dockerId: string | null;
    }[];
    const isDocker = ENGINE === 'docker';
    expect(nodes.map((node) => [node.name, node.status, node.engine, node.dockerId !== null])).toEqual(
      ['mg0', ...names].map((name) => [name, 'ready', ENGINE, isDocker]),
    );
    const both = await tried(`exec ${names[0]} ${down} -- true`);
    expect(both.code).toBe(3);
    expect(both.stderr).toContain(`${down}`);
    await power('start', 3);
  });

  test('a changed host key is refused, with the way out', async () => {
    await on(1, 'rm /etc/ssh/ssh_host_*; ssh-keygen -A >/dev/null; systemctl restart ssh');
    const name =
      (JSON.parse(await belt('ls --json')) as Machine[]).find((machine) => machine.publicIpv4 === address(1))?.name ??
      '';
    const refused = await tried(`bootstrap ${name}`);
    expect([refused.code, refused.stderr]).toEqual([
      1,
      expect.stringMatching(new RegExp(`host key of ${name} has changed: got .* SHA256:.*, expected .* SHA256:`)),
    ]);
    const wayOut = /belt (bootstrap --accept-new-host-key \S+)/.exec(refused.stderr)?.[1] ?? '';
    expect(await belt(wayOut)).toContain(`${name}: `);
    expect(await belt(`bootstrap ${name}`)).toBe(`${name}: nothing to do\n`);
  });

  test('rm forgets and never destroys', async () => {
    await on(0, 'echo precious > /root/file');
    const said = await tried("rm --yes --force mg0 'node[1:3]'");
    expect([said.code, said.stdout.match(/the host keeps running/g)?.length], said.stderr).toEqual([0, 4]);
    expect(await status()).toEqual([]);
    expect(await on(0, 'cat /root/file')).toBe('precious');
    expect((await driver.list(tag, AbortSignal.timeout(30_000))).map((host) => host.status)).toEqual([
      'active',
      'active',
      'active',
      'active',
    ]);
    await belt('create any again');
    await belt('cluster rm --yes site');
    expect(await on(0, 'cat /root/file')).toBe('precious');
  });
});
