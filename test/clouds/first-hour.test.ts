/**
 * Scripts a new user's first hour: from a clone to a running local swarm, and to machines on every fake cloud.
 * `test/e2e/first-hour.large.ts` continues with a service in containers.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';

import { EVERY_CLOUD } from './every-cloud.ts';
import { summarize, runScript, type Session } from './terminal-script.ts';

const LOCAL = `
belt --version
mkdir swarm && cd swarm
belt topology 3/3
belt create 8gb 'mg[0:2]' --region sgp1,nyc3,fra1
belt create 512mb 'node[1:3]'
belt ls
belt swarm form 3/3 'mg[0:2]'
belt swarm join mg0 'node[1:3]'
belt swarm nodes
belt swarm label 'node[1:2]' disk=ssd
belt exec 'node[1:3]' -- hostname
belt kill mg0                            # the leader; the other two keep quorum
belt swarm status
belt start mg0
belt backup create
belt certs operator alice
mkdir -p hers/.belt && mv alice hers/.belt/default
cd hers && belt swarm label node1 by=alice && cd ..
belt swarm drain node3
belt doctor
belt cluster rm default --yes
`;

/** `more` holds extra settings, such as `image` for a cloud that has no default. */
const cloudScript = (driver: string, more: string): string => `
mkdir swarm && cd swarm
belt cluster new --driver ${driver} first
belt cluster update allow_from=me ${more}
belt cluster config
belt sizes
belt create 1gb 'mg[0:2]' 'node[1:2]' --dry-run
belt create 1gb 'mg[0:2]' 'node[1:2]'
belt ls
belt status --wait active=5
belt active mg0
belt ip mg0
belt network
belt stop node2
belt start node2
belt create 1gb node3
belt rm node3 --yes
belt doctor
belt cluster ls
belt cluster rm first --yes
`;

/** A fake of the AWS service that returns the caller's address. */
const echo = createServer((_request, response) => response.end('203.0.113.7\n'));
let folder: string;
beforeAll(async () => {
  folder = mkdtempSync(path.join(tmpdir(), 'belt-first-hour-'));
  await new Promise<void>((resolve) => echo.listen(0, '127.0.0.1', resolve));
});
afterAll(() => {
  echo.close();
  rmSync(folder, { recursive: true, force: true });
});

function expectNoErrors(name: string, session: Session): void {
  console.log(summarize(name, session));
  expect(session.errors.map(({ command, exit, output }) => `${command}: exit ${exit}: ${output}`)).toEqual([]);
}

test('on this computer', async () => {
  const session = await runScript(LOCAL, folder, { BELT_LOCAL_HOME: path.join(folder, 'machines') });
  expectNoErrors('local', session);
  const output = session.results.find(({ command }) => command === 'belt swarm status')?.output;
  expect(output).toMatch(/^Leader: mg[12]\nManagers: 2 of 3 reachable/m);
}, 300_000);

test.each(Object.entries(EVERY_CLOUD))(
  'on %s',
  async (name, start) => {
    const cloud = await start();
    const home = mkdtempSync(path.join(folder, `${name}-`));
    const { port } = echo.address() as AddressInfo;
    const env = { ...cloud.env, BELT_ADDRESS_ECHO: `http://127.0.0.1:${port}` };
    const keys = cloud.block.map((key) => `${name}.${key.replace(': ', '=')}`).join(' ');
    try {
      expectNoErrors(name, await runScript(cloudScript(name, keys), home, env));
      expect(cloud.machines()).toBe(0);
    } finally {
      await cloud.close();
    }
  },
  300_000,
);
