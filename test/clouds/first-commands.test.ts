/**
 * A new user's first commands on every cloud. Invalid commands fail at once and report all problems, and belt loses
 * track of no resource.
 */
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { cloudFixture } from '../cli/cloud-fixture.ts';
import type { Result, Stage } from '../cli/line.ts';
import { commandLine } from './command-line.ts';
import { type AnyCloud, EVERY_CLOUD } from './every-cloud.ts';

describe.each(Object.entries(EVERY_CLOUD))('on %s', (_name, start) => {
  let cloud: AnyCloud;
  let cli: Stage;
  const belt = (command: string): Promise<Result> => cli.belt(...command.split(' '));
  const config = (more: readonly string[]): string =>
    `driver: ${cloud.driver}\n${cloud.driver}:\n${[`region: ${cloud.region}`, ...cloud.block, ...more].map((line) => `  ${line}\n`).join('')}`;
  /** Runs a command as another user, with a different configuration or environment. */
  const runAsOtherUser = async (more: readonly string[], env: object, command: string): Promise<Result> => {
    using other = cloudFixture(config(more), { ...cloud.env, ...env });
    await other.belt('cluster', 'new', 'other');
    return await other.belt(...command.split(' '));
  };
  beforeAll(async () => {
    cloud = await start();
    const regions = cloud.driver === 'ec2' ? [`regions: [${cloud.region},${cloud.otherRegion}]`] : [];
    cli = cloudFixture(config(['allow_from: 203.0.113.7', ...regions]), cloud.env);
  });
  afterAll(async () => {
    cli[Symbol.dispose]();
    await cloud.close();
  });

  test('reports all argument and configuration errors at once, without calling the cloud', async () => {
    const callCount = cloud.fake.calls.size;
    const output = await runAsOtherUser([], { [cloud.secret]: '' }, 'create 512mb node[1: --timeout soon');
    expect([output.exit, cloud.fake.calls.size]).toEqual([2, callCount]);
    expect(output.stderr).toMatch(/^belt: Found 4 problems\. Nothing was changed\.\n/);
    for (const part of ['"[" is not closed', "'soon' for --timeout", 'allow_from', cloud.secret])
      expect(output.stderr).toContain(part);
  });

  test('suggests the command that sets a missing allow_from', async () => {
    const output = await runAsOtherUser([], {}, 'create 1gb node1');
    expect([output.exit, output.stderr]).toEqual([
      2,
      expect.stringMatching(/\nnext: belt cluster update allow_from=me\n$/),
    ]);
  });

  test('waiting for machines without credentials fails at once', async () => {
    const output = await runAsOtherUser(
      ['allow_from: 203.0.113.7'],
      { [cloud.secret]: '' },
      'status --wait active=3 --timeout 1h',
    );
    expect([output.exit, output.stderr]).toEqual([2, expect.stringContaining(cloud.secret)]);
  });

  test('suggests a corrected command for an unknown --image', async () => {
    const output = await belt('create 1gb node1 --image nowhere');
    expect([output.exit, output.stderr]).toEqual([
      2,
      expect.stringMatching(/\nnext: (belt create .*|az vm image .*)\n$/),
    ]);
    expect(output.stderr).not.toContain('--image nowhere');
  });

  test('lists valid regions for an unknown one and suggests a command, in a dry run too', async () => {
    for (const more of ['', ' --dry-run']) {
      const output = await belt(`create 1gb node1 --region nowhere9${more}`);
      expect([output.exit, output.stderr]).toEqual([2, expect.stringContaining(cloud.region)]);
      const next = /\nnext: belt (.*)\n$/.exec(output.stderr)?.[1] ?? '';
      expect(next).toMatch(/^(create 1gb node1 --region \S+|cluster update )/);
    }
    expect(cloud.machines()).toBe(0);
  });

  test('refuses an unavailable size, in a dry run too', async () => {
    const output = await belt('create 1tb node1 --dry-run');
    expect([output.exit, output.stderr]).toEqual([1, expect.stringMatching(/1048576 MB.*\nnext: belt sizes\n$/s)]);
    const invalidSize = await belt('create enormous node1 --dry-run');
    expect([invalidSize.exit, invalidSize.stderr]).toEqual([
      2,
      expect.stringMatching(/not a memory size.*\nnext: belt sizes\n$/s),
    ]);
  });

  test('refuses an unknown image, in a dry run too', async () => {
    const output = await belt('create 1gb node1 --dry-run --image ami-0bad');
    expect([output.exit, output.stderr]).toEqual([2, expect.stringContaining('ami-0bad')]);
  });

  test('warns about exceeding the account quota before creating anything', async () => {
    cloud.limitTo?.(2);
    const output = await belt('create 1gb node[1:3] --dry-run');
    cloud.limitTo?.(10_000);
    const warning = `belt: warning: ${cloud.driver}: The account is limited to 2 `;
    expect([output.exit, output.stderr.includes(warning)]).toEqual([0, cloud.limitTo !== null]);
  });

  test('accepts credentials with surrounding spaces and a newline', async () => {
    const output = await runAsOtherUser(
      ['allow_from: 203.0.113.7'],
      { [cloud.secret]: ` ${cloud.env[cloud.secret]}\r\n` },
      'create 1gb node1 --dry-run',
    );
    expect([output.exit, output.stderr]).toEqual([0, expect.not.stringContaining('belt:')]);
  });

  test('lists a machine that was created in another region', async () => {
    const created = await belt(`create 1gb far1 --region ${cloud.otherRegion}`);
    expect(created.exit).toBe(0);
    await belt(`cluster update region=${cloud.region}`);
    expect((await belt('ls')).stdout).toMatch(new RegExp(`^far1 .* ${cloud.otherRegion} .* active$`, 'm'));
    expect(cloud.machines()).toBe(1);
  });

  test('memory is known after a stop and a start', async () => {
    expect((await belt('stop far1')).exit).toBe(0);
    expect((await belt('start far1')).exit).toBe(0);
    const [machine] = JSON.parse((await belt('ls --json')).stdout) as { memoryMb: number | null }[];
    expect(machine?.memoryMb).toBeGreaterThanOrEqual(1024);
  });

  test('cluster rm requires --snapshots, then removes machines and snapshots', async () => {
    expect((await belt('snapshot far1 --label kept')).exit).toBe(0);
    const refused = await belt('cluster rm default --yes');
    expect([refused.exit, refused.stderr, cloud.machines()]).toEqual([5, expect.stringContaining('--snapshots'), 1]);
    expect((await belt('cluster rm default --yes --snapshots remove')).exit).toBe(0);
    expect(cloud.machines()).toBe(0);
    expect((await belt('snapshot ls --json')).stdout).toBe('[]\n');
  });

  test('uses the proxy from the environment', async () => {
    const seen: string[] = [];
    const proxy = createServer().on('connect', (request, socket) => {
      seen.push(request.url ?? '');
      socket.end('HTTP/1.1 502 Bad Gateway\r\n\r\n');
    });
    await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
    const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    // An address that only the proxy could reach.
    const env = Object.fromEntries(
      Object.entries(cloud.env).map(([name, value]) => [
        name,
        value.replace(/https?:\/\/127\.0\.0\.1/, 'https://cloud.invalid'),
      ]),
    );
    const proxied = commandLine(config(['allow_from: 203.0.113.7']), { ...env, HTTP_PROXY: url, HTTPS_PROXY: url });
    try {
      const running = proxied.start('create', '1gb', 'node1', '--dry-run');
      await expect.poll(() => seen.join(' '), { interval: 20 }).toContain('cloud.invalid');
      running.child.kill('SIGINT');
      await running.ended;
    } finally {
      proxied.remove();
      proxy.close();
    }
  });
});
