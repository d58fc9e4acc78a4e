/** Whether machines can be made of containers here, said before anything is made. */
import { cmd, type HintInput } from '../../src/errors.ts';
import { stat } from 'node:fs/promises';

import type Docker from 'dockerode';

import type { Problem } from '../../src/provision/driver.ts';
import { parseSubnet } from './addresses.ts';
import { JOIN_GROUP, sentence } from './engine-errors.ts';
import { clientFor } from './client.ts';
import { type DockerOptions, socketPath } from './options.ts';

const WITHOUT_DOCKER = 'To create machines without Docker, use -d local.';
const INSTALL: HintInput = {
  commands: [cmd`sudo apt-get install docker.io`],
  text: `Install Docker Engine (outside Debian and Ubuntu, see https://docs.docker.com/engine/install/). ${WITHOUT_DOCKER}`,
};
const START: HintInput = {
  commands: [cmd`sudo systemctl start docker`],
  text: "Start Docker Engine (without systemd, run .ci/engine start in a clone of belt's repository).",
};
const SYSTEMS = `Set docker.host to the system engine, unix:///var/run/docker.sock. ${WITHOUT_DOCKER}`;

/** A socket that takes this long belongs to an engine that hangs, milliseconds. */
const ANSWER_MS = 10_000;

/** The smallest pool a cluster's network is cut from, as prefix length. */
const SMALLEST_POOL = 20;

async function socketProblem(path: string, docker: Docker): Promise<Problem | null> {
  try {
    const info = (await docker.info()) as { OSType?: string; OperatingSystem?: string; SecurityOptions?: string[] };
    if (info.OSType !== 'linux')
      return {
        key: 'docker.host',
        message: `Docker Engine runs ${info.OSType ?? 'unknown'} containers, but belt requires Linux containers`,
        hint: 'Switch Docker to Linux containers.',
      };
    // Either has a network of its own, where the machines' addresses are.
    const isRootless = info.SecurityOptions?.includes('name=rootless') === true;
    if (!isRootless && info.OperatingSystem !== 'Docker Desktop') return null;
    const what = isRootless ? 'Rootless Docker' : 'Docker Desktop';
    return {
      key: 'docker.host',
      message: `${what} is not supported, because its containers are unreachable from this host`,
      hint: SYSTEMS,
    };
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code;
    if (code === 'EACCES')
      return { key: 'docker.host', message: `Permission denied on the Docker socket ${path}`, hint: JOIN_GROUP };
    const there = await stat(path).then(
      () => true,
      () => false,
    );
    if (!there) return { key: 'docker.host', message: `Docker socket ${path} not found`, hint: INSTALL };
    return { key: 'docker.host', message: `Cannot connect to Docker at ${path}: ${sentence(error)}`, hint: START };
  }
}

/** Every problem at once. */
export async function validateHost(
  options: DockerOptions,
  env: Readonly<Record<string, string | undefined>>,
  signal: AbortSignal,
  platform: string = process.platform,
): Promise<Problem[]> {
  signal.throwIfAborted();
  const problems: Problem[] = [];
  if (platform !== 'linux')
    problems.push({
      key: null,
      message: `The docker driver requires Linux, but this is ${platform}`,
      hint: 'Run belt on the Linux host that runs Docker, or simulate machines with -d local.',
    });
  if (parseSubnet(options.subnet).bits > SMALLEST_POOL) {
    problems.push({
      key: 'docker.subnet',
      message: `${options.subnet} is too small: each cluster requires a /${SMALLEST_POOL}`,
      hint: 'Use a range such as 198.18.0.0/15.',
    });
  }
  const path = socketPath(options, env);
  if (path === null) {
    problems.push({
      key: 'DOCKER_HOST',
      message: `'${env['DOCKER_HOST'] ?? ''}' is not a local socket, and machines are only reachable from the Docker host`,
      hint: { commands: [cmd`unset DOCKER_HOST`], text: 'Unset DOCKER_HOST, or set docker.host to a unix:// socket.' },
    });
  } else {
    const problem = await socketProblem(path, clientFor({ socketPath: path, timeout: ANSWER_MS }));
    if (problem !== null) problems.push(problem);
  }
  return problems;
}
