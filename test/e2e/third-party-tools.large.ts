/** Runs third-party tools against machines with real engines: Ansible, ssh, rsync and docker. */
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import { afterAll, describe, expect, test } from 'vitest';

import { Session } from './session.ts';
import { skipReason, until } from './stage.ts';

/** `raw` runs a shell command, so the machines need no Python. The playbook installs rsync for a later step. */
const PLAYBOOK = `
- hosts: all
  gather_facts: false
  tasks:
    - raw: command -v rsync || (apt-get update -q && apt-get install -q -y --no-install-recommends rsync)
- hosts: workers
  gather_facts: false
  tasks:
    - raw: "hostname > /srv/worker; echo {{ belt.role }} >> /srv/worker"
`;

describe.skipIf(skipReason !== null)('third-party tools', () => {
  const session = new Session('beside');
  const pathOf = (name: string): string => path.join(session.folder, name);
  const shell = async (command: string): Promise<string> => {
    const output = await session.shell(command);
    console.log(`$ ${command}\n${output.stdout}${output.stderr}`.trimEnd());
    expect(output.code, output.stderr).toBe(0);
    return output.stdout;
  };
  afterAll(() => session.close());

  test('Ansible, ssh, rsync and docker reach machines by name', async () => {
    await session.belt('cluster new --driver docker beside');
    mkdirSync(pathOf('.belt/hooks'), { recursive: true });
    writeFileSync(pathOf('.belt/hooks/post-join'), '#!/bin/sh\ncat >> joined\n', { mode: 0o755 });
    await session.belt('cluster config --trust --yes');
    await session.belt("create 1gb 'box[1:2]'");
    await session.belt('swarm init box1');
    await session.belt('swarm join box1 box2');
    expect(await shell('cat joined')).toBe('box1\nbox2\n');

    writeFileSync(pathOf('site.yml'), PLAYBOOK);
    await session.belt('inventory --list > inventory.json');
    writeFileSync(pathOf('hosts'), '#!/bin/sh\ncat inventory.json\n', { mode: 0o755 });
    expect(await shell('ansible-playbook -i hosts site.yml')).toMatch(/box2 +: ok=2 .* failed=0/);

    await session.belt('ssh-config > config');
    expect(await shell('ssh -F config box2 cat /srv/worker')).toBe('box2\nworker\n');
    await shell("echo page > page && rsync -e 'ssh -F config' page box2:/srv/page");
    expect(await shell('ssh -F config box2.beside cat /srv/page')).toBe('page\n');

    await session.belt('context');
    const nodes = "docker --context belt-beside node ls --format '{{.Hostname}} {{.Status}}'";
    const rows = await until('both are ready', 60_000, async () => {
      const { stdout } = await session.shell(nodes);
      return stdout.trim().split('\n').length === 2 && stdout;
    });
    expect(rows.trim().split('\n').toSorted()).toEqual(['box1 Ready', 'box2 Ready']);
  });
});
