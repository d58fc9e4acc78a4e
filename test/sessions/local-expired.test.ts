/** A cluster whose certificates all expired while it was off recovers with the commands that status suggests. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, expect, test } from 'vitest';

import { loadAuthority } from '../../src/certs/authority.ts';
import { clusterFiles } from '../../src/state/cluster.ts';
import { issueOperator } from '../../src/workspace/new-cluster.ts';
import { CrashSite } from '../crash/crash.ts';

const site = new CrashSite();
afterAll(() => site.end());

/** Returns the command after `next:`, without `belt`. */
async function suggestedCommand(): Promise<string | null> {
  const { code, stderr } = await site.quick('swarm status');
  return code === 0 ? null : (/^next: belt (.*)$/m.exec(stderr)?.[1]?.replaceAll("'", '') ?? stderr);
}

/** Returns the node list without the leader status. */
const nodes = async (): Promise<string> => (await site.done('swarm nodes')).replaceAll(/leader {3}|reachable/g, '');

test('recovers with two commands, and keeps labels and nodes', { timeout: 240_000 }, async () => {
  const short = { BELT_TEST_CERTIFICATE_SECONDS: '30' };
  await site.done('create 512mb mg[0:2],node1');
  for (const command of ['swarm form 3/1 mg[0:2]', 'swarm join mg0 node1', 'swarm label node1 disk=ssd'])
    expect(await site.quick(command, short)).toMatchObject({ code: 0 });
  const before = await nodes();
  await site.done('stop --yes --force mg[0:2],node1');
  const files = clusterFiles({ folder: path.join(site.folder, '.belt'), projectFile: null }, 'default');
  const authority = loadAuthority(readFileSync(files.caCertificate, 'utf8'), readFileSync(files.caKey, 'utf8'));
  issueOperator(files, authority, 'ann', Date.now() - 100 * 86_400_000);
  const stopped = Date.now();
  await expect.poll(() => Date.now() - stopped, { timeout: 60_000, interval: 1_000 }).toBeGreaterThan(31_000);
  await site.done('start mg[0:2],node1');

  const commands: string[] = [];
  for (
    let command = await suggestedCommand();
    command !== null && commands.length < 3;
    command = await suggestedCommand()
  ) {
    commands.push(command);
    expect(await site.quick(command)).toMatchObject({ code: 0 });
  }
  expect(commands).toEqual(['certs operator', 'certs renew mg[0:2],node1']);
  await expect.poll(nodes, { timeout: 30_000 }).toBe(before);
});
