/** Runs the cloud example of the cluster tutorial on the DigitalOcean fake. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { promisify } from 'node:util';
import { execFile } from 'node:child_process';

import { afterAll, expect, test } from 'vitest';

import { startDigitalOcean } from '../fakes/digitalocean/service.ts';
import { startEc2 } from '../fakes/ec2/service.ts';
import { ec2Line } from './cloud-lines.ts';
import { commandLine } from './command-line.ts';

const PAGE = readFileSync(new URL('../../docs/tutorials/cluster.md', import.meta.url), 'utf8');
const BIN = new URL('../../bin', import.meta.url).pathname;
const cleanups: (() => unknown)[] = [];
afterAll(async () => {
  for (const cleanup of cleanups) await cleanup();
});

/** Returns the commands of the code block that starts by exporting the token. */
function exampleCommands(): string[] {
  const [, block = ''] = /^export DIGITALOCEAN_ACCESS_TOKEN=\.\.\.\n([^`]+)```/m.exec(PAGE) ?? [];
  return block.split('\n').flatMap((line) => line.trim() || []);
}

test('every command of the cloud example succeeds', async () => {
  const fake = await startDigitalOcean({ token: 'right' });
  const echo = createServer((_request, reply) => void reply.end('203.0.113.7\n')).listen(0, '127.0.0.1');
  await once(echo, 'listening');
  const cli = commandLine('', {
    DIGITALOCEAN_ACCESS_TOKEN: 'right',
    DIGITALOCEAN_API_URL: fake.apiUrl,
    BELT_ADDRESS_ECHO: `http://127.0.0.1:${(echo.address() as AddressInfo).port}/`,
  });
  cleanups.push(
    () => cli.remove(),
    () => fake.close(),
    () => echo.close(),
  );
  const commands = exampleCommands();
  expect(commands.length).toBeGreaterThan(6);
  const env = { ...cli.env, PATH: `${BIN}:${cli.env['PATH']}` };
  for (const command of commands) await promisify(execFile)('bash', ['-c', command], { cwd: cli.folder, env });
  const names = [...fake.account.droplets.values()].map(({ name }) => name).sort();
  expect(names).toEqual([
    'copy1',
    'copy2',
    'copy3',
    'mg0',
    'mg1',
    'mg2',
    'mg3',
    'mg4',
    'node1',
    'node2',
    'node3',
    'node4',
  ]);
  const sources = JSON.stringify([...fake.account.firewalls.values()]);
  expect([sources.includes('203.0.113.7'), sources.includes('"0.0.0.0/0"]},"protocol":"tcp","ports":"22"')]).toEqual([
    true,
    false,
  ]);
});

test('create fails early at a cloud’s firewall rule limit, and suggests a command that works', async () => {
  const fake = await startEc2();
  const cli = ec2Line(fake, '', ['eu-west-1', 'us-east-1']);
  cleanups.push(
    () => cli.remove(),
    () => fake.close(),
  );
  const args = ['create', '1gb', 'mg0,node[1:150]', '--region', 'eu-west-1,us-east-1'];
  const refused = await cli.belt(...args);
  expect(refused).toMatchObject({ exit: 2 });
  expect(refused.stderr).toContain('belt cluster update members_from=anywhere');
  expect(fake.region('us-east-1').instances.size).toBe(0);
  await cli.belt('cluster', 'update', 'members_from=anywhere');
  expect(await cli.belt(...args, '--no-wait')).toMatchObject({ exit: 0 });
});
