/** Runs docker on machines. Adds missing arguments, sends a local Compose file, and syncs swarm changes to agents. */
import { Readable } from 'node:stream';

import { runAll } from '../../concurrency/run-all.ts';
import { BeltError, type Outcome, cmd } from '../../errors.ts';
import type { MachineRecord } from '../../state/state.ts';
import { LEAD_IN, pastLeadIn, plainShell } from '../../quote.ts';
import type { ExitStatus } from '../../ssh/channel.ts';
import { runOnTerminal, type TerminalStreams } from '../../ssh/terminal.ts';
import {
  missingAdvertise,
  readSwarmLine,
  remoteDocker,
  type SwarmLine,
  withAdvertise,
  withoutDoubledFlags,
} from '../../swarm/nodes/docker-line.ts';
import { RemoteAccess } from '../../workspace/remote-access.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { admitManualJoin, syncAgentsWithDocker, missingToken } from './docker-swarm.ts';
import { composeFiles, isFile, withComposeFile } from './local-files.ts';
import { type OnOutput, shareStdin, streamCommand } from '../remote/run-on-machines.ts';
import { routeStack, runLocalDocker } from './stack-file.ts';
import { dockerOverApi, dockerOverApiOnMany, hasSshKey } from './over-api.ts';

const CONCURRENCY = 50;
const isSuccess = ({ code }: ExitStatus): boolean => code === 0;

/** Runs docker on one machine, attached to the operator's terminal and streams. Throws if it cannot be started. */
export async function dockerOnOne(
  ws: Workspace,
  requested: readonly string[],
  machine: MachineRecord,
  streams: TerminalStreams,
  onOutput: OnOutput,
): Promise<ExitStatus> {
  const args = withoutDoubledFlags(requested);
  if (!hasSshKey(ws)) return dockerOverApi(ws, args, machine.name);
  const swarm = readSwarmLine(args);
  const route = await routeStack(ws, args, machine.name);
  if (route.where === 'here') return runLocalDocker(ws, args, machine, route);
  warnAboutRemoteVariables(ws, args);
  const access = new RemoteAccess(ws, ws.cluster());
  const token = await missingToken(ws, access, swarm);
  await admitManualJoin(ws, swarm, [machine]);
  await using connection = await access.connect(machine, ws.signal);
  const run = async (): Promise<ExitStatus> => {
    if (token !== null) {
      const command = remoteCommandFor(ws, args, swarm, machine, true);
      const input = `${LEAD_IN}${token}\n`;
      return (await streamCommand(connection, machine.name, command, onOutput, ws.signal, { input })).status;
    }
    const { words: sent, stdin } =
      route.stdin === null
        ? withComposeFile(args, ws.ports.cwd)
        : { words: args, stdin: Readable.from([Buffer.from(route.stdin)]) };
    const command = remoteCommandFor(ws, sent, swarm, machine, false);
    stdin?.unshift(LEAD_IN);
    return runOnTerminal(
      connection,
      stdin === null ? command : plainShell(pastLeadIn(command)),
      { ...streams, stdin: stdin ?? streams.stdin },
      { pty: 'auto', term: ws.ports.env['TERM'], signal: ws.signal },
    );
  };
  const status = await run();
  if (isSuccess(status)) await syncAgentsWithDocker(ws, swarm?.verb, [machine]);
  return status;
}

/** Runs docker on several machines, each with the operator's stdin. Returns one outcome per machine. */
export async function dockerOnMany(
  ws: Workspace,
  requested: readonly string[],
  machines: readonly MachineRecord[],
  onOutput: OnOutput,
): Promise<Outcome<ExitStatus>[]> {
  const args = withoutDoubledFlags(requested);
  if (composeFiles(args).some((file) => file === '-' || isFile(file, ws.ports.cwd)))
    throw new BeltError('usage', 'A stack is deployed through one manager, not through several machines', {
      hint: cmd`belt docker ${args}`,
    });
  if (!hasSshKey(ws)) return dockerOverApiOnMany(ws, args, machines, onOutput);
  warnAboutRemoteVariables(ws, args);
  const swarm = readSwarmLine(args);
  const access = new RemoteAccess(ws, ws.cluster());
  const token = await missingToken(ws, access, swarm);
  await admitManualJoin(ws, swarm, machines);
  await using stdin = token === null ? shareStdin(ws) : null;
  const input = token === null ? (stdin ?? '') : `${LEAD_IN}${token}\n`;
  const outcomes = await runAll(
    machines,
    async (machine, signal) => {
      await using connection = await access.connect(machine, signal);
      const command = remoteCommandFor(ws, args, swarm, machine, token !== null);
      return (await streamCommand(connection, machine.name, command, onOutput, signal, { input })).status;
    },
    { limit: CONCURRENCY, signal: ws.signal, nameOf: ({ name }) => name },
  );
  ws.signal.throwIfAborted();
  const done = new Set(outcomes.flatMap((outcome) => (outcome.ok && isSuccess(outcome.value) ? outcome.name : [])));
  await syncAgentsWithDocker(
    ws,
    swarm?.verb,
    machines.filter(({ name }) => done.has(name)),
  );
  return outcomes;
}

/** `-e NAME` without a value is read from the environment of the docker client, which runs on the machine. */
function warnAboutRemoteVariables(ws: Workspace, args: readonly string[]): void {
  const named = args.flatMap((word, at) => {
    const flag = /^(?:-e|--env|--env-add|--build-arg)(?:=(.*))?$/.exec(word);
    return flag === null ? [] : [flag[1] ?? args[at + 1] ?? ''];
  });
  for (const name of named.filter((one) => /^\w+$/.test(one) && ws.ports.env[one] !== undefined))
    ws.tell(
      'remote_environment',
      `docker runs on the machine and does not see your ${name}. Pass ${name}="$${name}" instead.`,
    );
}

/** Builds the remote shell command. If `isTokenSent`, the command reads the join token from stdin. */
function remoteCommandFor(
  ws: Workspace,
  args: readonly string[],
  swarm: SwarmLine | null,
  machine: MachineRecord,
  isTokenSent: boolean,
): string {
  const sudo = machine.sshUser !== 'root';
  if (swarm === null) return remoteDocker(args, { sudo });
  const advertise = missingAdvertise(swarm, machine);
  if (advertise !== null)
    ws.tell(
      'line_completed',
      `belt: ${machine.name} has several addresses, so --advertise-addr ${advertise} was added`,
    );
  const completed = advertise === null ? args : withAdvertise(args, swarm, advertise);
  return remoteDocker(completed, { sudo, ...(isTokenSent ? { tokenAt: swarm.at } : {}) });
}
