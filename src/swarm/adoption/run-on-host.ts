/** Runs a script as root on a machine without SSH, in a short-lived container that uses the host's own programs. */
import { Readable } from 'node:stream';
import { finished } from 'node:stream/promises';

import { within } from '../../concurrency/clock.ts';
import { BeltError, failureIn } from '../../errors.ts';
import { requestOn } from '../../swarm-agent/protocol/images.ts';
import { type EngineRequest, NOT_FOUND } from '../client/engine-call.ts';
import type { Swarm } from '../client/swarm.ts';
import { engineFailure, engineRejection } from '../services/engine-stream.ts';

const NAME = 'belt-host-shell';
/** A registry on a closed local port keeps Swarm from pulling someone else's image of that name. */
export const HOST_IMAGE = `127.0.0.1:1/${NAME}`;
const IMPORT_MS = 60_000;

/** The image has only links into `/host`, so the machine requires no registry. */
export async function importHostImage(swarm: Swarm, machine: string, stop: AbortSignal): Promise<void> {
  const signal = within(IMPORT_MS, stop);
  const { packTar } = await import('modern-tar');
  const links = ['bin', 'sbin', 'lib', 'lib64', 'usr', 'opt'].map((name) => ({
    header: { name, type: 'symlink' as const, linkname: `host/${name}`, size: 0 },
  }));
  const body = Readable.from([await packTar(links)]);

  try {
    const request = { method: 'POST', path: `/images/create?fromSrc=-&repo=${HOST_IMAGE}`, body, signal } as const;
    const response = await requestOn(await swarm.connect(machine, 'engine', signal), request);
    if ((response.statusCode ?? 500) >= 400) throw await engineRejection(machine, response);
    await finished(response.resume(), { signal });
  } catch (error) {
    throw engineFailure(machine, error, signal);
  }
}

export interface HostRun {
  readonly signal: AbortSignal;
  /** Reports a container or image that could not be removed. */
  readonly onLeftover: (message: string) => void;
}

/** Also works on a drained node. Throws `unreachable`, `engine`, or `remote_command` if the script fails. */
export async function runOnHost(
  swarm: Swarm,
  machine: string,
  script: string,
  { signal, onLeftover }: HostRun,
): Promise<void> {
  const call = (request: EngineRequest): Promise<unknown> => swarm.engineOn(swarm.endpoint(machine), request, signal);
  const remove = (kind: 'container' | 'image', name: string): Promise<unknown> =>
    call({ method: 'DELETE', path: `/${kind}s/${name}?force=true` }).catch((error: unknown) => {
      const { message, reason } = failureIn(error);
      if (reason !== NOT_FOUND) onLeftover(`Failed to remove the ${kind} ${name} from ${machine}: ${message}`);
    });
  const body = {
    Image: HOST_IMAGE,
    Cmd: ['chroot', '/host', 'sh', '-c', script],
    HostConfig: { Binds: ['/:/host'], NetworkMode: 'none', UsernsMode: 'host', SecurityOpt: ['label=disable'] },
  };

  await importHostImage(swarm, machine, signal);
  try {
    // A killed command leaves its container.
    await remove('container', NAME);
    await call({ method: 'POST', path: `/containers/create?name=${NAME}`, body });
    await call({ method: 'POST', path: `/containers/${NAME}/start` });
    const result = (await call({ method: 'POST', path: `/containers/${NAME}/wait` })) as {
      StatusCode?: unknown;
    } | null;
    if (result?.StatusCode !== 0)
      throw new BeltError('remote_command', `The script on ${machine} exited with ${Number(result?.StatusCode)}`, {
        machine,
      });
  } finally {
    await remove('container', NAME);
    await remove('image', HOST_IMAGE);
  }
}
