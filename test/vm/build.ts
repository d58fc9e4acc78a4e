/** Builds folders from containers, and caches them by the hash of their inputs. */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import path from 'node:path';

import { connect } from '../../drivers/docker/driver.ts';
import { OPTIONS } from '../e2e/stage.ts';
import { HOST, run } from '../lab/namespaces.ts';

export const CACHE = '/var/cache/belt-vm';

export interface Recipe {
  readonly image: string;
  /** Runs in a container of the image. */
  readonly install: string;
  readonly env?: readonly string[];
  /** Runs on this host in the new folder. `$container` is the ID of the container, and `$hash` the folder's name. */
  readonly extract: string;
}

/** Returns the recipe's folder, and builds it if it is missing. */
export async function ensureBuilt({ image, install, env = [], extract }: Recipe): Promise<string> {
  const hash = createHash('sha256')
    .update([image, install, extract, ...env].join('\0'))
    .digest('hex')
    .slice(0, 12);
  const folder = path.join(CACHE, hash);
  if (existsSync(folder)) return folder;

  mkdirSync(CACHE, { recursive: true });
  const work = mkdtempSync(`${CACHE}/new-`);
  const container = await connect(OPTIONS).createContainer({
    Image: image,
    Cmd: ['/bin/sh', '-c', install],
    Env: [...env],
    // ufw queries iptables even while it is disabled.
    HostConfig: { CapAdd: ['NET_ADMIN'] },
  });
  try {
    await container.start();
    const { StatusCode: status } = await container.wait();
    if (status !== 0) throw new Error(`Failed to build ${folder}: ${await container.logs({ stderr: true, tail: 5 })}`);

    await run(HOST, `cd ${work}; container=${container.id} hash=${hash}\n${extract}`);
    // Another process may have built it meanwhile.
    if (!existsSync(folder)) renameSync(work, folder);
  } finally {
    await container.remove({ force: true, v: true });
    rmSync(work, { recursive: true, force: true });
  }
  return folder;
}
