/**
 * A machine image with Docker Engine and the libraries of Node.js preinstalled, like the Docker images of clouds.
 * Bootstrap then skips the packages.
 */
import type Docker from 'dockerode';

import { BeltError } from '../../src/errors.ts';
import { LOG_ROTATION } from '../../src/machines/log-rotation.ts';

export const INSTALL = `set -e
export DEBIAN_FRONTEND=noninteractive
printf '#!/bin/sh\\nexit 101\\n' >/usr/sbin/policy-rc.d && chmod +x /usr/sbin/policy-rc.d
apt-get update -q
apt-get install -q -y --no-install-recommends docker.io docker-cli libatomic1
mkdir -p /etc/docker
echo '${JSON.stringify({ 'log-opts': LOG_ROTATION })}' >/etc/docker/daemon.json
rm -rf /usr/sbin/policy-rc.d /var/lib/apt/lists/* /var/cache/apt/archives/*.deb`;

/** Creates the image `tag` from `base`. Throws `driver` if the installation fails. */
export async function addEngine(docker: Docker, base: string, tag: string, signal: AbortSignal): Promise<void> {
  const container = await docker.createContainer({ Image: base, Cmd: ['/bin/sh', '-c', INSTALL] });
  try {
    await container.start();
    const { StatusCode } = (await container.wait({ abortSignal: signal })) as { StatusCode: number };
    if (StatusCode !== 0) {
      const log = (await container.logs({ stdout: true, stderr: true, tail: 3 })).toString('utf8');
      throw new BeltError('driver', `Failed to install Docker in the machine image: ${log.replace(/[^ -~]+/g, ' ')}`);
    }
    const [repo, version] = tag.split(':');
    await container.commit({ repo, tag: version });
  } finally {
    await container.remove({ force: true, v: true });
  }
}
