/**
 * Tools for tests on the real control plane: the `belt` CLI, and Debian's `openstack` client as an independent check.
 */
import { spawnSync } from 'node:child_process';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

import { commandLine, type CommandLine, type Ran } from '../../clouds/command-line.ts';
import { BED } from './cloud.ts';
import { OWN_MACHINES } from '../../shared-cache.ts';

/** Runs a program in the test bed with a project's credentials. Throws with its stderr on failure. */
function runInTestBed(cloud: string, args: readonly string[]): string {
  const bed = fileURLToPath(new URL('bed', import.meta.url));
  const { status, stdout, stderr } = spawnSync(bed, ['sh', ...args], {
    env: { ...process.env, OS_CLOUD: cloud },
    encoding: 'utf8',
  });
  if (status !== 0) throw new Error(`${args.join(' ')}: ${stderr}`);
  return stdout.trim();
}

/** Runs the `openstack` client and returns its parsed output. */
export function client<T = unknown>(cloud: string, ...args: string[]): T {
  const hasOutput = args.some((word) => ['list', 'show', 'create'].includes(word));
  const output = runInTestBed(cloud, ['openstack', ...args, ...(hasOutput ? ['-f', 'json'] : [])]);
  return (output === '' ? undefined : JSON.parse(output)) as T;
}

interface ServerRow {
  readonly ID: string;
  readonly Name: string;
  readonly Status: string;
  readonly Flavor: string;
  readonly Networks: Readonly<Record<string, readonly string[]>>;
  readonly 'Availability Zone': string;
}
export const servers = (cloud: string): ServerRow[] => client<ServerRow[]>(cloud, 'server', 'list', '--long');
export const names = (rows: readonly { readonly Name: string }[]): string[] => rows.map(({ Name }) => Name).sort();
export const numbered = (count: number, name = 'node'): string[] =>
  Array.from({ length: count }, (_, n) => `${name}${n + 1}`).sort();

/** Uses the client's Python library, because each run of the client takes seconds. */
const LIST_RESOURCES = `
import openstack
c = openstack.connect()
of = {'project_id': c.current_project_id}
n, s = c.network, c.compute
kinds = {'server': s.servers(), 'key pair': s.keypairs(), 'server group': s.server_groups(), 'network': n.networks(**of),
         'router': n.routers(**of), 'port': n.ports(**of), 'floating IP': n.ips(**of), 'security group': n.security_groups(**of),
         'image': c.image.images(owner=c.current_project_id)}
if any(one['type'] == 'volumev3' for one in c.service_catalog):
    kinds |= {'volume': c.block_storage.volumes(), 'volume snapshot': c.block_storage.snapshots()}
for kind, those in kinds.items():
    for one in those:
        if one.name != 'default':
            print(kind, one.name or one.id)
`;

/** Lists all of a project's potentially billable resources. */
export function listResources(cloud: string): string[] {
  return runInTestBed(cloud, ['python3', '-c', LIST_RESOURCES]).split('\n').filter(Boolean).sort();
}

export const CONFIG = 'driver: openstack\nopenstack:\n  image: debian-13\n  allow_from: [203.0.113.7]\n';

/** Creates a project folder for the cloud, and a function that runs `belt` in it. */
export function session(cloud: string, config = CONFIG): { cli: CommandLine; belt: (args: string) => Promise<Ran> } {
  const cli = commandLine(config, {
    ...OWN_MACHINES,
    OS_CLIENT_CONFIG_FILE: path.join(BED, 'clouds.yaml'),
    OS_CLOUD: cloud,
  });
  return { cli, belt: (args) => cli.belt(...args.split(' ')) };
}

/** Returns `ok` on success, or the exit code and all output. */
export const statusOf = ({ exit, stdout, stderr }: Ran): string => (exit === 0 ? 'ok' : `${exit}: ${stdout}${stderr}`);
