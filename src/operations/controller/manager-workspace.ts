/** Turns the controller's encrypted secrets into a project directory on a manager. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import * as v from 'valibot';

import { hostOf } from '../../net/addresses.ts';
import { quoteWord } from '../../quote.ts';
import { ManagerAddress } from '../../schemas/shapes.ts';
import { decryptSecrets } from '../../swarm/controller/secrets.ts';
import { parseAgentConfig } from '../../swarm-agent/identity/config.ts';
import { dialAddress } from '../../swarm-agent/protocol/endpoint.ts';

export interface ManagerPaths {
  /** Stands before all of the machine's paths. Empty except on `local`. */
  readonly root: string;
  /** The installed files. */
  readonly installed: string;
  /** An empty directory in memory. */
  readonly work: string;
}

export interface Unpacked {
  /** This manager's name. */
  readonly machine: string;
  readonly revision: string;
  readonly cwd: string;
  /** Variables to add to the environment. */
  readonly env: Readonly<Record<string, string>>;
  readonly hook: string | null;
}

/** In a variable or in the hook, this stands for the controller's directory on the manager. */
export const OWN_FOLDER = '{controller}';

/** In the controller's project: the drivers of the groups, one per line. Missing unless the groups select them. */
export const DRIVERS_FILE = 'drivers';
/** Likewise, the drivers of the load balancers. Missing if the cluster had none at the installation. */
export const BALANCERS_FILE = 'balancer-drivers';

/** The duties' copy of the project. */
export const dutiesFolder = (project: string): string => path.join(project, '..', 'duties');

const NodeFile = v.object({ id: v.string(), membership: v.object({ managers: v.array(ManagerAddress) }) });

/** The agent's node ID, and the managers that it knows. */
export const readNodeFile = (root: string): v.InferOutput<typeof NodeFile> =>
  v.parse(NodeFile, JSON.parse(readFileSync(`${root}/var/lib/belt/node.json`, 'utf8')));

function readAgentConfig(root: string): ReturnType<typeof parseAgentConfig> {
  const file = `${root}/etc/belt/agent.json`;
  return parseAgentConfig(readFileSync(file, 'utf8'), file);
}

/** The host at which this machine's agent dials a manager. Undefined if the agent does not know the manager. */
export function agentsRouteTo(root: string, name: string): string | undefined {
  // The agent deletes the file when its node leaves.
  if (!existsSync(`${root}/var/lib/belt/node.json`)) return undefined;
  const manager = readNodeFile(root).membership.managers.find((one) => one.name === name);
  return manager && hostOf(dialAddress(readAgentConfig(root).networks, manager));
}

/** Throws if the secrets cannot be decrypted with `key`. */
export function unpackSecrets({ root, installed, work }: ManagerPaths, key: string, search: string): Unpacked {
  const secrets = decryptSecrets(readFileSync(path.join(installed, 'secrets'), 'utf8'), key);
  const write = (name: string, content: Buffer | string): void => {
    const file = path.join(work, name);
    mkdirSync(path.dirname(file), { recursive: true, mode: 0o700 });
    writeFileSync(file, content, { mode: /^(bin|files|project\/\.belt\/hooks)\//.test(name) ? 0o700 : 0o600 });
  };
  for (const [name, content] of Object.entries(secrets.files)) write(name, Buffer.from(content, 'base64'));
  // Hooks may run belt.
  const belt = [process.execPath, path.join(installed, 'dist/belt.cjs')].map(quoteWord).join(' ');
  write('bin/belt', `#!/bin/sh\nexec ${belt} "$@"\n`);
  const { machine } = readAgentConfig(root);
  const resolve = (text: string): string => (text.startsWith(OWN_FOLDER) ? work + text.slice(OWN_FOLDER.length) : text);
  return {
    machine,
    revision: readFileSync(path.join(installed, 'revision'), 'utf8'),
    cwd: path.join(work, 'project'),
    env: {
      ...Object.fromEntries(Object.entries(secrets.env).map(([name, value]) => [name, resolve(value)])),
      PATH: `${path.join(work, 'bin')}:${search}`,
      BELT_CLUSTER: secrets.cluster,
      BELT_CONTROLLER: machine,
    },
    hook: secrets.hook === null ? null : resolve(secrets.hook),
  };
}
