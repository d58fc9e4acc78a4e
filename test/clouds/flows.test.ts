/**
 * After a create and the firewall rules that `form` applies before it connects, each cloud allows the traffic that a
 * swarm requires and drops the rest.
 */
import path from 'node:path';

import { afterAll, describe, expect, test } from 'vitest';

import { Context } from '../../src/cli/command-context.ts';
import { openPaths } from '../../src/workspace/network/network-plan.ts';
import { run } from '../../src/cli/run.ts';
import type { Machine } from '../../src/machines/machine.ts';
import { createUi } from '../../src/cli/output/ui.ts';
import { startAzure } from '../fakes/azure/service.ts';
import { startDigitalOcean } from '../fakes/digitalocean/service.ts';
import { startEc2 } from '../fakes/ec2/service.ts';
import { FAST_HETZNER, startHetzner } from '../fakes/hetzner/service.ts';
import { motoFound, startMoto } from '../fakes/moto.ts';
import { startOpenStack } from '../fakes/openstack/service.ts';
import { azureLine, digitalOceanLine, ec2Line, hetznerLine, motoLine, openStackLine } from './cloud-lines.ts';
import type { CommandLine } from './command-line.ts';
import {
  azurePasses,
  digitalOceanPasses,
  ec2Passes,
  hetznerPasses,
  openStackPasses,
  type Passes,
} from './flow-models.ts';
import { noteFacts } from '../../src/workspace/facts/publish.ts';
import { SOURCES_FACT } from '../../src/planning/invitations/invitation.ts';

const OPERATOR = '203.0.113.7';
const OUTSIDER = '198.51.100.9';
const cleanups: (() => unknown)[] = [];
afterAll(async () => {
  for (const cleanup of cleanups) await cleanup();
});

/** An operation's context, and a function that runs belt commands in this process and returns their exit code. */
interface Fixture {
  readonly ctx: Context;
  readonly belt: (...args: string[]) => Promise<number>;
}

/** Creates three managers and two workers, and only applies the firewall rules of `swarm form` and `swarm join`. */
async function formed(cli: CommandLine): Promise<Fixture> {
  cleanups.push(() => cli.remove());
  const env = { ...cli.env, AZURE_CA_FILE: path.join(cli.folder, 'ca.pem') };
  const ports = { cwd: cli.folder, env, now: Date.now, signal: AbortSignal.timeout(500_000) };
  const actual: string[] = [];
  const terminal = {
    stdout: { write: () => true },
    stderr: { write: (text: unknown) => actual.push(String(text)) },
    stdin: null,
  };
  const belt = (...args: string[]): Promise<number> => run(args, terminal, ports, 'test');
  const exit = await belt('create', '2gb', 'mg[0:2],node[1:2]');
  expect([exit, exit === 0 ? [] : actual]).toEqual([0, []]);
  const ui = createUi({ ...terminal, json: false, debug: false, yes: true, color: false });
  const ctx = new Context(ports, ui, { json: false, debug: false, yes: true } as never, 'swarm form');
  await ctx.change(({ store }) =>
    openPaths(ctx, store, { managers: ['mg0', 'mg1', 'mg2'], joining: ['node1', 'node2'] }),
  );
  return { ctx, belt };
}

/** Asserts the allowed and blocked flows, which are the same on every cloud that filters its private networks. */
function checkFlows(machines: Record<string, Machine>, passes: Passes, isOpenInside: boolean): void {
  const at = (name: string): string => machines[name]?.privateIpv4 ?? '';
  const mismatches: string[] = [];
  const probe = (
    isExpected: boolean,
    from: string,
    source: string,
    to: string,
    port: number,
    protocol = 'tcp',
  ): void => {
    const actual = passes({ source, to: at(to), protocol: protocol as 'tcp' | 'udp', port });
    if (actual !== isExpected)
      mismatches.push(`${from} → ${to} ${port}/${protocol} ${actual ? 'passes' : 'is dropped'}`);
  };
  const names = ['mg0', 'mg1', 'mg2', 'node1', 'node2'];
  for (const to of names) {
    for (const port of [22, 2376, 2378]) probe(true, 'operator', OPERATOR, to, port);
    for (const port of [22, 80, 2375, 2376, 2377, 2378, 7946]) probe(false, 'internet', OUTSIDER, to, port);
    for (const port of [4789, 7946]) probe(false, 'internet', OUTSIDER, to, port, 'udp');
    for (const from of names.filter((name) => name !== to)) {
      probe(isOpenInside || to.startsWith('mg'), from, at(from), to, 2378);
      probe(true, from, at(from), to, 7946);
      for (const port of [4789, 7946]) probe(true, from, at(from), to, port, 'udp');
      if (to.startsWith('mg')) probe(true, from, at(from), to, 2377);
      for (const port of [22, 2375, 2376]) probe(isOpenInside, from, at(from), to, port);
    }
  }
  expect(mismatches).toEqual([]);
}

/** The address of a client of the published services. */
const CLIENT = '192.0.2.5';

/**
 * Asserts that the ports of invitations and services open to their clients and close again, and that an operator's new
 * address replaces the old one.
 */
async function followsConfiguration({ ctx, belt }: Fixture, probe: () => Passes | Promise<Passes>): Promise<void> {
  const { machines } = ctx.cluster().state;
  const invited = async (expiresAt: number): Promise<string[]> => {
    noteFacts(ctx, { [SOURCES_FACT]: [{ from: [`${CLIENT}/32`], expiresAt }] });
    await ctx.change(({ store }) => openPaths(ctx, store, { managers: ['mg0', 'mg1', 'mg2'] }));
    const passes = await probe();
    return [CLIENT, OUTSIDER].filter((source) =>
      passes({ source, to: machines['mg0']?.privateIpv4 ?? '', protocol: 'tcp', port: 2372 }),
    );
  };
  expect([await invited(Date.now() + 3_600_000), await invited(0)]).toEqual([[CLIENT], []]);

  const apply = async (...keys: string[]): Promise<string[]> => {
    expect([await belt('cluster', 'update', ...keys, '--allow-lockout'), await belt('network', 'apply')]).toEqual([
      0, 0,
    ]);
    const passes = await probe();
    const to = machines['node1']?.privateIpv4 ?? '';
    return [CLIENT, OUTSIDER, OPERATOR].flatMap((source) =>
      ['22/tcp', '80/tcp', '443/tcp', '5005/udp', '5011/udp'].flatMap((port) => {
        const [number, protocol] = port.split('/');
        return passes({ source, to, protocol: protocol as 'tcp', port: Number(number) }) ? `${source} ${port}` : [];
      }),
    );
  };
  expect(await apply('open=80,5000:5010/udp', 'open_from=192.0.2.0/24', `allow_from=${OUTSIDER}`)).toEqual([
    `${CLIENT} 80/tcp`,
    `${CLIENT} 5005/udp`,
    `${OUTSIDER} 22/tcp`,
  ]);
  // No manager is reachable to report labels, so record node1 as the last known labeled node.
  await ctx.change(({ store }) => store.change((state) => void (state.openNodes = ['node1'])));
  expect(await apply('open_on=tier=web')).toContain(`${CLIENT} 80/tcp`);
  const passes = await probe();
  const open = Object.values(machines).filter(({ privateIpv4 }) =>
    passes({ source: CLIENT, to: privateIpv4 ?? '', protocol: 'tcp', port: 80 }),
  );
  expect(open.map(({ name }) => name)).toEqual(['node1']);
  await ctx.change(({ store }) => store.change((state) => void (state.openNodes = ['node2'])));
  expect(await apply('open_on=tier=web')).toEqual([`${OUTSIDER} 22/tcp`]);
  expect(await apply('open_on=')).toContain(`${CLIENT} 80/tcp`);
  expect(await apply('open=')).toEqual([`${OUTSIDER} 22/tcp`]);
  // Members of one network connect to each other's mesh port by private address.
  await apply('network=mesh');
  const [inMesh, to, neighbour] = [await probe(), ...['node1', 'mg0'].map((name) => machines[name]?.privateIpv4 ?? '')];
  const isAllowed = (source = ''): boolean => inMesh({ source, to: to ?? '', protocol: 'udp', port: 51_820 });
  expect([OUTSIDER, neighbour].map(isAllowed)).toEqual([true, true]);
}

async function expectFlows(
  cli: CommandLine,
  passes: (machines: readonly Machine[]) => Passes | Promise<Passes>,
  { isOpenInside = false } = {},
): Promise<void> {
  const fixture = await formed(cli);
  const { machines } = fixture.ctx.cluster().state;
  const probe = (): Passes | Promise<Passes> => passes(Object.values(machines));
  checkFlows(machines, await probe(), isOpenInside);
  await followsConfiguration(fixture, probe);
}

describe('traffic allowed by cloud firewalls', () => {
  test('on EC2', async () => {
    const fake = await startEc2();
    cleanups.push(() => fake.close());
    await expectFlows(ec2Line(fake), () => ec2Passes(fake.url, 'eu-west-1'));
  });

  test.skipIf(!motoFound)(
    'on moto',
    async () => {
      const moto = await startMoto();
      cleanups.push(() => moto.close());
      await expectFlows(motoLine(moto), () => ec2Passes(moto.url, moto.region));
    },
    600_000,
  );

  test('on DigitalOcean', async () => {
    let last = 10;
    const inside = (range: string): string => range.replace(/\.0\/\d+$/, `.${(last += 1)}`);
    const addresses = (range: string) => ({ private: inside(range), public: `164.90.0.${last}` });
    const fake = await startDigitalOcean({ token: 'right', addresses });
    cleanups.push(() => fake.close());
    await expectFlows(digitalOceanLine(fake), (machines) =>
      digitalOceanPasses(fake, (id) => machines.find((machine) => machine.id === String(id))?.privateIpv4 ?? ''),
    );
  });

  test('on Azure', async () => {
    const fake = await startAzure();
    cleanups.push(() => fake.close());
    // The fake assigns addresses from 10.0.0.0/8, regardless of the network's own range.
    await expectFlows(azureLine(fake), () => azurePasses(fake, '10.0.0.0/8'));
  });

  test('on Hetzner', async () => {
    const fake = await startHetzner(FAST_HETZNER);
    cleanups.push(() => fake.close());
    await expectFlows(hetznerLine(fake), () => hetznerPasses(fake), { isOpenInside: true });
    expect(fake.violations).toEqual([]);
  });

  test('on OpenStack', async () => {
    const fake = await startOpenStack();
    cleanups.push(() => fake.close());
    await expectFlows(openStackLine(fake), () => openStackPasses(fake.region('RegionOne')));
  });
});
