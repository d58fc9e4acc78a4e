/** Collects what the controller requires from this computer: keys, cloud credentials, hooks and plugins. */
import { existsSync, readFileSync, statSync } from 'node:fs';
import path from 'node:path';

import { findDriver, pluginOf } from '../../../drivers/registry.ts';
import { exportKey } from '../../certs/authority.ts';
import { isSecretKey, withoutSecrets } from '../../config/config-problem.ts';
import { inForce, type Settings, type Sourced } from '../../config/settings.ts';
import { variableName } from '../../config/variables.ts';
import { BeltError, cmd } from '../../errors.ts';
import { driversInPlay } from '../../provision/fleet.ts';
import { noSshKey } from '../../state/cluster.ts';
import { encodeState } from '../../state/state-file.ts';
import type { SwarmAccess } from '../../swarm/client/access.ts';
import type { ControllerSecrets } from '../../swarm/controller/secrets.ts';
import { requireApproval } from '../../workspace/consent.ts';
import { hookClaims } from '../../workspace/hooks.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { BALANCERS_FILE, DRIVERS_FILE, OWN_FOLDER } from './manager-workspace.ts';
import { readRetired } from '../backup-store/backup-trust.ts';
import { declaredDrivers, groupDrivers, namesDriver } from '../../planning/groups/providers.ts';
import type { GroupEntry } from '../../planning/groups/specification.ts';
import { readNextAuthority } from '../../workspace/next-authority.ts';
import { CA_PASSPHRASE } from '../../workspace/new-cluster.ts';
import { requireCurrentSshKey } from '../../workspace/current-keys.ts';

export interface SecretsRequest {
  /** `NAME` or `NAME=VALUE` of further environment variables. */
  readonly env: readonly string[];
  /** A program or URL to notify. */
  readonly hook: string | null;
  /** False: leave out the cloud credentials and the lifecycle hooks. */
  readonly heals?: boolean;
  /** The applied groups. Their drivers require credentials even while they have no machine. */
  readonly groups?: Readonly<Record<string, GroupEntry>>;
  /** The drivers of the declared load balancers. */
  readonly balancerDrivers?: readonly string[];
}

export interface Collected extends Omit<ControllerSecrets, 'cluster'> {
  /** What goes onto the managers, one phrase each, without values. */
  readonly listed: readonly string[];
}

/** Configuration keys that name a file. */
const FILE_KEYS: readonly string[] = ['cloud_init', 'ca_file', 'cacert'];
const AWS_KEYS: readonly string[] = ['access_key_id', 'secret_access_key', 'session_token'];
const FILE_MAX = 64 << 20;

const base64 = (content: string | Buffer): string => Buffer.from(content).toString('base64');

/** The keys and the identity of the cluster. Machine records are not included, because the cluster shares them. */
export function clusterKeys(ws: WorkspaceView, access: SwarmAccess): ControllerSecrets['files'] {
  const { name, files, state } = ws.cluster();
  if (!existsSync(files.sshKey)) throw noSshKey(files.sshKey);
  requireCurrentSshKey(ws);
  const next = readNextAuthority(files, ws.ports.env[CA_PASSPHRASE] || undefined);
  const content = {
    'state.json': encodeState({ ...state, machines: {}, orders: {}, hostKeys: {}, removals: {}, resizing: [] }),
    'ca.crt': access.roots,
    'retired-cas.json': JSON.stringify({ version: 1, retired: readRetired(files) }),
    'ca.key': exportKey(access.authority),
    ...(next && { 'ca.crt.next': next.certificate, 'ca.key.next': exportKey(next) }),
    ssh_key: readFileSync(files.sshKey),
    'ssh_key.pub': readFileSync(files.sshPublicKey),
  };
  return Object.fromEntries(
    Object.entries(content).map(([file, text]) => [`project/.belt/${name}/${file}`, base64(text)]),
  );
}

class Collector {
  readonly env: Record<string, string> = {};
  readonly files: Record<string, string> = {};
  readonly listed: string[] = [];

  /** Returns the file's path on the manager. Throws `config` if it cannot be shipped. */
  file(source: string, target: string, what: string): string {
    const facts = statSync(source, { throwIfNoEntry: false });
    if (facts?.isFile() !== true || facts.size > FILE_MAX)
      throw new BeltError('config', `Cannot copy ${what} to the managers: ${source} is not a file of at most 64 MB`, {
        hint: cmd`ls -l ${source}`,
      });
    this.files[target] = base64(readFileSync(source));
    this.listed.push(`${what} (${source})`);
    return `${OWN_FOLDER}/${target}`;
  }

  variable(name: string, value: string | undefined, isListed = true): void {
    if (value === undefined || value === '' || this.env[name] === value) return;
    this.env[name] = value;
    if (isListed) this.listed.push(`$${name}`);
  }

  /** Ships a setting unless the shared configuration has it. `base` is the directory of a relative file name. */
  setting(block: string | undefined, key: string, { value, source, fromFile }: Sourced, base: string): void {
    const name = variableName(key, block);
    const text = typeof value === 'string' ? value : JSON.stringify(value);
    const isSecret = JSON.stringify(withoutSecrets(key, value)) !== JSON.stringify(value);
    if (FILE_KEYS.includes(key)) this.env[name] = this.file(path.resolve(base, text), `files/${name}`, key);
    else if (source.startsWith('$') || (isSecret && fromFile)) this.env[name] = text;
    if (isSecret) this.listed.push(`${block === undefined ? '' : `${block}.`}${key} (from ${source})`);
  }
}

/** Throws `refused` or `config` for what cannot run on a manager, and `protected` if a hook is not approved. */
export async function collectSecrets(ws: Workspace, request: SecretsRequest): Promise<Collected> {
  const settings = await ws.settings();
  const { env, cwd } = ws.ports;
  const { heals = true, groups = {}, balancerDrivers = [] } = request;
  const all = new Collector();
  for (const [key, sourced] of Object.entries(settings.top))
    if (heals && key !== 'driver' && key !== 'notify')
      all.setting(undefined, key, sourced, path.dirname(ws.home.folder));
  all.variable('BELT_DRIVER', settings.driver, false);
  if (!heals) all.variable('BELT_NO_CLOUD', '1', false);
  const selects = Object.values(groups).some(namesDriver);
  const declared = selects ? declaredDrivers(groups, settings.driver) : [settings.driver];
  const drivers = new Set(heals ? [...declared, ...driversInPlay(ws.cluster().state)] : []);
  if (selects) all.files[`project/${DRIVERS_FILE}`] = base64(declared.join('\n'));
  if (balancerDrivers.length > 0) all.files[`project/${BALANCERS_FILE}`] = base64(balancerDrivers.join('\n'));
  // A manager can only use the machine identity of its own cloud.
  const managers = Object.values(groups).find(({ role }) => role === 'manager') ?? {};
  const isOnEc2 = !selects || groupDrivers(managers, settings.driver).every((driver) => driver === 'ec2');
  const profile =
    drivers.has('ec2') && isOnEc2
      ? (inForce(settings, 'ec2', 'manager_instance_profile') ?? inForce(settings, 'ec2', 'instance_profile'))?.value
      : undefined;
  if (profile !== undefined) all.listed.push(`No AWS key: the managers use their instance profile ${String(profile)}`);
  for (const driver of drivers) await collectDriver(ws, settings, driver, all, profile !== undefined);
  if (Object.keys(all.env).some((name) => name.endsWith('_SESSION_TOKEN')))
    throw new BeltError('refused', 'The AWS credentials are temporary, so they would expire on the managers', {
      hint: 'Set ec2.manager_instance_profile, or use the access key of an IAM user with the policy from belt controller policy.',
    });
  for (const given of request.env) all.variable(...parseVariable(given, env));
  const claims = heals ? hookClaims(ws.home) : [];
  await requireApproval(ws, claims);
  for (const { key } of claims) all.file(path.join(ws.home.folder, 'hooks', key), `project/.belt/hooks/${key}`, 'hook');
  const isUrl = request.hook !== null && /^https?:\/\//.test(request.hook);
  if (isUrl) all.listed.push('The URL of --hook');
  const hook =
    request.hook === null || isUrl ? request.hook : all.file(path.resolve(cwd, request.hook), 'files/hook', '--hook');
  return { env: all.env, files: all.files, hook, listed: all.listed };
}

async function collectDriver(ws: Workspace, settings: Settings, name: string, all: Collector, hasRole: boolean) {
  const { env, cwd } = ws.ports;
  // This asks for consent to the driver's settings and program.
  await ws.driver(name);
  for (const [key, sourced] of Object.entries(settings.blocks[name] ?? {})) {
    const isReplaced =
      (name === 'ec2' && hasRole && AWS_KEYS.includes(key)) ||
      (name === 'azure' && settings.blocks[name]?.['managed_identity']?.value === true && isSecretKey(key));
    if (!isReplaced) all.setting(name, key, sourced, cwd);
  }
  const options = await ws.driverOptions(name, settings);
  if (
    name === 'azure' &&
    options['managed_identity'] === true &&
    (options['manager_identity'] ?? options['machine_identity']) === undefined
  )
    ws.tell('controller_problem', 'A replaced manager will have no managed identity. Set azure.manager_identity.');
  const variables = await findDriver(name, env)?.onManager?.(options as never, env);
  for (const [variable, value] of Object.entries(variables ?? {})) all.variable(variable, value, false);
  // The controller rebuilds its claims from the hosts that the cluster has recorded.
  if (name === 'generic') all.variable(variableName('home', name), `${OWN_FOLDER}/hosts`, false);
  const plugin = pluginOf(name, env);
  if (plugin === null) return;
  all.file(plugin, `bin/belt-driver-${name}`, 'driver plugin');
  for (const variable of (await findDriver(name, env)?.describe?.())?.credentials ?? [])
    all.variable(variable, env[variable]);
}

function parseVariable(given: string, env: WorkspaceView['ports']['env']): [name: string, value: string] {
  const [, name, value = env[name ?? '']] = /^([A-Za-z_]\w*)(?:=(.*))?$/s.exec(given) ?? [];
  if (name === undefined) throw new BeltError('usage', 'Invalid --env value: expected NAME or NAME=VALUE');
  if (!value) throw new BeltError('usage', `--env ${name}: the variable is not set`);
  return [name, value];
}
