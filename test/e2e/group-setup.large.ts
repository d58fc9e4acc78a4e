/** Per-group setup on real machines: apt, owners, Docker Engine, a failure, a timeout and a plain machine. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';

import { Session } from './session.ts';
import { skipReason } from './stage.ts';

const MINUTES = 60_000;

describe.skipIf(skipReason !== null)('per-group setup', () => {
  const session = new Session('flavors');
  afterAll(() => session.close(), 3 * MINUTES);
  const write = (file: string, text: string) => writeFileSync(path.join(session.folder, file), text);
  const declare = (timeout: string, packages = '') =>
    write(
      'belt.cluster.yml',
      `cluster: flavors
driver: docker
image: debian-13-docker
groups:
  managers: { role: manager, topology: 1/1, size: 1gb, names: 'mg[1:2]' }
  web:
    count: 1
    size: 1gb
    update: { healthy_for: 1s }
    packages: [${packages}]
    files:
      /etc/web/key.conf: { content: "a = 'b'\\n", mode: 0640, owner: 'nobody:nogroup' }
    setup: [web.sh]
    setup_timeout: ${timeout}
  bastion: { role: none, count: 1, size: 512mb, image: debian-13, setup: [{ run: 'echo "$BELT_GROUP" >/etc/role' }] }
`,
    );
  const apply = async () => {
    await session.belt('cluster config --trust --yes');
    const output = await session.tried('apply --yes');
    console.log(output.stdout + output.stderr);
    return output;
  };
  const nodes = async () => (await session.nodes()).map(({ name }) => name).sort();
  const STATE = '#!/bin/bash\nsleep 600 &\ndocker info --format "{{.Swarm.LocalNodeState}}" >/etc/web/state\n';

  test('runs after Docker Engine is installed and before the machine joins', { timeout: 10 * MINUTES }, async () => {
    declare('8m', 'tree');
    write('web.sh', STATE);
    expect((await apply()).code).toBe(0);
    expect(await nodes()).toEqual(['mg1', 'web1']);
    const found = await session.on('web1', 'cat /etc/web/state; stat -c "%a %U" /etc/web/key.conf; command -v tree');
    expect(found.trim().split('\n')).toEqual(['inactive', '640 nobody', '/usr/bin/tree']);
    const plain = await session.on('bastion1', 'cat /etc/role; command -v dockerd; ls -d /etc/belt 2>/dev/null; true');
    expect(plain.trim()).toBe('bastion');
  });

  test('a script that hangs pauses the update, and a fixed one rolls through', { timeout: 10 * MINUTES }, async () => {
    declare('20s');
    write('web.sh', 'echo "waiting for the disk"\nsleep 600\n');
    const { code, stderr } = await apply();
    expect(code).toBe(5);
    expect(stderr).toContain("script web.sh timed out (setup_timeout): 'waiting for the disk'");
    expect(await nodes()).toEqual(['mg1', 'web1']);
    declare('5m');
    write('web.sh', `${STATE}test -d /etc/belt && touch /etc/web/fixed\n`);
    await session.belt('group resume web');
    expect((await apply()).code).toBe(0);
    expect(await nodes()).toEqual(['mg1', 'web2']);
    await session.on('web2', 'test -e /etc/web/fixed');
  });
});
