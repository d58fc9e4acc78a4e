/** `belt docker` for an operator without the cluster's SSH key: this computer's client uses the Docker API. */
import { existsSync } from 'node:fs';
import { engineSocket, runDockerOn } from '../engines/docker-stack.ts';
import { runAll } from '../../concurrency/run-all.ts';
import type { Outcome } from '../../errors.ts';
import type { ExitStatus } from '../../ssh/channel.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { OnOutput } from '../remote/run-on-machines.ts';
import { runDocker } from '../engines/run-docker.ts';
import { runAttached } from '../../concurrency/subprocess.ts';

export const hasSshKey = (ws: WorkspaceView): boolean => existsSync(ws.cluster().files.sshKey);

/** Uses the operator's own terminal and streams. Throws `config` if docker is not installed. */
export function dockerOverApi(ws: WorkspaceView, words: readonly string[], machine: string): Promise<ExitStatus> {
  return withSwarm(ws, ws.cluster(), async (swarm) => {
    const { cwd, env, signal } = ws.ports;
    await runDocker(ws.ports, ['--version']);
    await using socket = await engineSocket(swarm, machine, signal);
    const plain = {
      ...env,
      DOCKER_HOST: `unix://${socket.path}`,
      DOCKER_CONTEXT: undefined,
      DOCKER_TLS: undefined,
      DOCKER_TLS_VERIFY: undefined,
    };
    return await runAttached('docker', words, { cwd, env: plain, signal });
  });
}

/** Prints each machine's output when its command has ended. The commands get no stdin. */
export function dockerOverApiOnMany(
  ws: WorkspaceView,
  words: readonly string[],
  machines: readonly { readonly name: string }[],
  onOutput: OnOutput,
): Promise<Outcome<ExitStatus>[]> {
  return withSwarm(ws, ws.cluster(), (swarm) => {
    const run = async ({ name }: { readonly name: string }): Promise<ExitStatus> => {
      const result = await runDockerOn(ws, swarm, name, words, { timeoutMs: null });
      for (const stream of ['stdout', 'stderr'] as const)
        for (const line of result[stream].match(/[^\n]*\n|[^\n]+/g) ?? [])
          await onOutput(name, stream, line.replace(/\n$/, ''));
      return { code: result.code, signal: null };
    };
    return runAll(machines, run, { limit: 20, signal: ws.signal, nameOf: ({ name }) => name });
  });
}
