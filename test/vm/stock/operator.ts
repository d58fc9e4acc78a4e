/** The operator's computer: a home with an SSH key, and Docker 28.5 with BuildKit and the containerd image store. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { sh, until } from '../../e2e/stage.ts';
import { HOST, run } from '../../lab/namespaces.ts';
import { BELT } from '../../program.ts';
import { NO_REGISTRY, OWN_MACHINES, SHARED_CACHE } from '../../shared-cache.ts';
import { ensureOperatorFiles } from './images.ts';

/** The control groups are mounted read-only, and the steps of a build require their own. */
const DOCKERD = `for groups in /sys/fs/cgroup /sys/fs/cgroup/*/; do mount -o remount,bind,rw $groups 2>/dev/null; done
exec dockerd -H unix:///operator/docker.sock --iptables=false --ip6tables=false --feature containerd-snapshotter=true`;

/** As for the docker driver's machines. `--privileged` fails where the outer engine lacks a capability. */
const CONFINEMENT = `--cap-add ALL --cap-drop SYS_RESOURCE --security-opt seccomp=unconfined \\
  --security-opt apparmor=unconfined --security-opt systempaths=unconfined`;

export type Operator = Awaited<ReturnType<typeof startOperator>>;

/** The engine runs in a container without a network, so images are built from scratch. */
export async function startOperator() {
  const files = await ensureOperatorFiles();
  const image = `belt-stock-operator:${path.basename(files)}`;
  const home = mkdtempSync(path.join(tmpdir(), 'belt-stock-'));
  const container = path.basename(home);
  const keyFile = path.join(home, '.ssh/id_ed25519');

  for (const folder of ['.ssh', '.docker', 'bin', 'engine']) mkdirSync(path.join(home, folder));
  writeFileSync(path.join(home, '.docker/config.json'), JSON.stringify({ cliPluginsExtraDirs: [`${files}/plugins`] }));
  writeFileSync(path.join(home, 'bin/belt'), `#!/bin/sh\nexec '${BELT}' "$@"\n`, { mode: 0o755 });
  await run(
    HOST,
    `ssh-keygen -q -t ed25519 -N '' -f ${keyFile}
docker image inspect ${image} >/dev/null 2>&1 || docker import ${files}/root.tar ${image}
docker run --detach --name ${container} ${CONFINEMENT} --network none --volume /var/lib/docker \\
  --volume ${home}/engine:/operator ${image} sh -c '${DOCKERD}'`,
  );

  const env: Record<string, string> = {
    HOME: home,
    PATH: `${home}/bin:${files}/bin:${process.env.PATH}`,
    SHELL: '/bin/bash',
    DOCKER_HOST: `unix://${home}/engine/docker.sock`,
    ...SHARED_CACHE,
    ...OWN_MACHINES,
    ...NO_REGISTRY,
  };
  /** Runs a shell command, in which `belt` and `docker` are the operator's. It does not check the exit code. */
  const shell = (command: string, { cwd = home, timeoutMs = 900_000 } = {}) =>
    sh('bash', ['-c', command], { cwd, env, timeoutMs, input: '' });
  await until("the operator's engine answers", 120_000, async () => (await shell('docker version')).code === 0);

  return {
    home,
    keyFile,
    env,
    shell,
    async close() {
      await run(HOST, `docker rm --force --volumes ${container}`);
      rmSync(home, { recursive: true, force: true });
    },
  };
}
