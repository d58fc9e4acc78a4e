/** Reaches hosts through two of the user's bastions as ssh does, with `~/.ssh/config`, ssh-agent and `known_hosts`. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import { afterAll, expect, test } from 'vitest';

import { generateSshKeyPair } from '../../src/ssh/key-pair.ts';
import { SSHD_MISSING, startSshd, type TestSshd } from '../ssh/sshd.ts';
import { commandLine } from './command-line.ts';

const cleanups: (() => unknown)[] = [];
afterAll(async () => {
  for (const cleanup of cleanups.toReversed()) await cleanup();
});

async function serverFor(key: string): Promise<TestSshd> {
  const server = await startSshd({ authorizedKeys: [key] });
  cleanups.push(() => server[Symbol.asyncDispose]());
  return server;
}

test.skipIf(SSHD_MISSING !== false)(
  'commands go through the user’s bastions with a key that only the agent can use',
  async () => {
    const cli = commandLine('driver: generic\n');
    cleanups.push(() => cli.remove());
    const home = path.join(cli.folder, '.ssh');
    mkdirSync(home, { mode: 0o700 });
    const socket = path.join(home, 'agent');
    cli.env['SSH_AUTH_SOCK'] = socket;
    const agent = execFileSync('ssh-agent', ['-a', socket], { encoding: 'utf8' });
    cleanups.push(() => process.kill(Number(/SSH_AGENT_PID=(\d+)/.exec(agent)?.[1])));
    const mine = generateSshKeyPair('mine');
    const file = path.join(home, 'work');
    writeFileSync(file, mine.privateKey, { mode: 0o600 });
    execFileSync('ssh-add', ['-q', file], { env: { ...process.env, SSH_AUTH_SOCK: socket } });
    execFileSync('ssh-keygen', ['-q', '-p', '-N', 'a passphrase', '-f', file]);

    expect(await cli.belt('cluster', 'new', 'site')).toMatchObject({ exit: 0 });
    const own = readFileSync(path.join(cli.folder, '.belt/site/ssh_key.pub'), 'utf8').trim();
    const [near, far, host] = [await serverFor(mine.publicKey), await serverFor(mine.publicKey), await serverFor(own)];
    writeFileSync(
      path.join(home, 'config'),
      `Host near\n  Port ${near.port}\nHost far\n  Port ${far.port}\n  ProxyJump near\n` +
        `Host near far\n  HostName 127.0.0.1\n  User ${near.user}\n  IdentityFile ~/.ssh/work\n  IdentitiesOnly yes\n`,
    );
    writeFileSync(
      path.join(home, 'known_hosts'),
      [near, far].map(({ port, hostKeys }) => `[127.0.0.1]:${port} ${hostKeys['ed25519']}\n`).join(''),
    );
    writeFileSync(
      path.join(cli.folder, '.belt.yml'),
      `driver: generic\nssh_proxy: far\ngeneric:\n  hosts: ['${host.user}@127.0.0.1:${host.port}']\n`,
    );
    expect(await cli.belt('create', 'any', 'h1')).toMatchObject({ exit: 0 });
    expect(await cli.belt('exec', 'h1', '--', 'echo here')).toMatchObject({
      exit: 0,
      stdout: expect.stringContaining('here') as string,
    });
    // Without the first bastion the connection fails, although the host is directly reachable.
    await near[Symbol.asyncDispose]();
    const refused = await cli.belt('exec', 'h1', '--', 'echo here');
    expect(refused.exit).not.toBe(0);
    expect(refused.stderr).toContain(`127.0.0.1:${near.port}`);
  },
  120_000,
);
