/** Three managers and ten workers whose real sshd is busy, penalizes the operator, or is behind the rules of `ufw limit`. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { HandMadeSwarm } from './hand-made-swarm.ts';
import { skipReason, until } from './stage.ts';

const MANAGERS = ['m1', 'm2', 'm3'];
const WORKERS = Array.from({ length: 10 }, (_, at) => `w${at + 1}`);

/** What `ufw limit ssh` loads: the sixth connection in 30 s is rejected, and rejected ones count. */
const NEW_SSH = 'INPUT -p tcp --dport 22 -m conntrack --ctstate NEW -m recent';
const UFW_LIMIT = `iptables -A ${NEW_SSH} --set; iptables -A ${NEW_SSH} --update --seconds 30 --hitcount 6 -j REJECT`;

const sshdWith = (line) => `echo '${line}' >/etc/ssh/sshd_config.d/limit.conf; systemctl restart ssh`;
const HOLD = "for _ in 1 2 3; do bash -c 'exec 3<>/dev/tcp/127.0.0.1/22; sleep 12' >/dev/null 2>&1 & done";

describe.skipIf(skipReason !== null)('servers that limit SSH', () => {
  const site = new HandMadeSwarm([...MANAGERS, ...WORKERS], 'ssh-limits');
  const { user } = site;
  const [busy, penalizing, limited] = [0, 1, 2].map((kind) => site.names.filter((_, at) => at % 3 === kind));

  const ssh = (name, login = 'root') =>
    user.shell(
      `ssh -F none -i .ssh/id_ed25519 -oBatchMode=yes -oStrictHostKeyChecking=no -oUserKnownHostsFile=/dev/null ${login}@${site.addresses[name]} true`,
    );

  /** Runs a command while the busy and the penalizing servers refuse connections. */
  async function underLimits(command) {
    await Promise.all([...busy.map((name) => site.on(name, HOLD)), ...penalizing.map((name) => ssh(name, 'nobody'))]);
    for (const name of [busy[0], penalizing[0]])
      await until(`${name} refuses a login`, 10_000, async () => (await ssh(name)).code !== 0);
    return user.belt(command);
  }

  beforeAll(async () => {
    await site.createHosts();
    await Promise.all([
      ...busy.map((name) => site.on(name, sshdWith('MaxStartups 3'))),
      ...penalizing.map((name) => site.on(name, sshdWith('PerSourcePenalties authfail:12 min:1 max:12'))),
      ...limited.map((name) => site.on(name, UFW_LIMIT)),
    ]);

    const section = (title, names) => [title, ...names.map((name) => `${name} ansible_host=${site.addresses[name]}`)];
    const lines = [...section('[managers]', MANAGERS), ...section('[workers]', WORKERS)];
    writeFileSync(path.join(user.folder, 'hosts.ini'), lines.join('\n'));
    await user.belt('init default --inventory hosts.ini');
    // The mesh would only add thirteen installations of WireGuard.
    await user.shell("echo 'network: private' >>belt.cluster.yml");
  });
  afterAll(() => site.close());

  test('plan and apply succeed', async () => {
    // belt cannot know of the operator's own connections, and allows for two of them.
    await Promise.all([...limited, ...limited].map((name) => ssh(name)));
    expect(await underLimits('plan')).toContain('0 → 13 machines');
    await underLimits('apply --yes');
    expect((await user.nodes()).map(({ status }) => status)).toEqual(Array(13).fill('ready'));
    await underLimits('plan --detailed-exitcode');
  });

  test('repeated ls lists no server as off', async () => {
    for (let round = 0; round < 8; round += 1) {
      const listed = JSON.parse(await (round % 4 === 0 ? underLimits('ls --json') : user.belt('ls --json')));
      expect(listed.map(({ status }) => status)).toEqual(Array(13).fill('active'));
    }
    await underLimits("exec 'm[1:3],w[1:10]' -- true");
  });

  test('more commands than the rate limit admits succeed', async () => {
    for (let round = 0; round < 6; round += 1) await user.belt(`exec ${limited.join()} -- true`);
    expect(await user.belt(`exec ${limited[0]} -- echo reached`)).toContain('reached');
  });
});
