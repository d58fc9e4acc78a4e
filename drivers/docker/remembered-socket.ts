/** Remembers the engine that carries a cluster's machines, because `eval $(belt env)` overwrites DOCKER_HOST. */
import { hash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import path from 'node:path';

import { replaceFileSync } from '../../src/files/atomic-file.ts';
import { userFolder } from '../../src/files/user-folders.ts';
import type { OptionContext } from '../../src/provision/driver.ts';
import { DEFAULT_HOST, type DockerOptions } from './options.ts';

/** Whether `belt env` has pointed the variables at a machine, directly or through a bastion. */
function isSetByBelt({ DOCKER_HOST: host = '', DOCKER_CERT_PATH: certificates = '' }: OptionContext['env']): boolean {
  return host.startsWith('tcp://') ? certificates.includes('/.belt/') : /\/belt-\d+\/[0-9a-f]{8}-[^/]+$/.test(host);
}

/** The socket is a fact about this computer, so it is stored in the user's state folder and not with the cluster. */
function recordFile({ env, clusterFolder }: OptionContext): string | null {
  const folder = userFolder('state', env);
  const name = hash('sha256', clusterFolder).slice(0, 32);
  return folder === null ? null : path.join(folder, 'docker', name);
}

/** Fills in `host`: a local socket in DOCKER_HOST, else the remembered socket, else the default one. */
export function withSocket(options: DockerOptions, context: OptionContext): DockerOptions {
  if (options.host !== undefined) return options;
  const { env, machines } = context;
  const file = recordFile(context);
  const remembered = file !== null && existsSync(file) ? readFileSync(file, 'utf8') : undefined;
  const given = isSetByBelt(env) ? '' : (env['DOCKER_HOST'] ?? '');
  const hasMachines = machines().length > 0;
  if (given.startsWith('unix:///')) {
    const isNew = remembered === undefined || (remembered !== given && !hasMachines);
    if (file !== null && isNew && existsSync(given.slice('unix://'.length))) remember(file, given);
    return { ...options, host: given };
  }
  // The driver refuses a remote engine, unless the machines show that it has a local one.
  if (given !== '' && !hasMachines) return options;
  if (hasMachines || isSetByBelt(env)) return { ...options, host: remembered ?? DEFAULT_HOST };
  if (file !== null && remembered !== undefined) remember(file, DEFAULT_HOST);
  return options;
}

function remember(file: string, host: string): void {
  try {
    mkdirSync(path.dirname(file), { recursive: true, mode: 0o700 });
    replaceFileSync(file, host);
  } catch {
    // A read-only home must not stop the command.
  }
}
