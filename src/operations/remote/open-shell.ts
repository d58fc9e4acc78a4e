/** Runs a login shell or a command on one machine, attached to the operator's terminal, streams and signals. */
import path from 'node:path';

import { BeltError, cmd } from '../../errors.ts';
import type { ExitStatus } from '../../ssh/channel.ts';
import { runOnTerminal, type TerminalStreams } from '../../ssh/terminal.ts';
import { requireMachine } from '../../workspace/machines.ts';
import { RemoteAccess } from '../../workspace/remote-access.ts';
import { verbatim } from '../../workspace/hints/command-line.ts';
import type { Workspace } from '../../workspace/workspace.ts';

export interface RemoteShell {
  /** Runs the shell or command. Throws if the machine cannot be reached. */
  run(): Promise<ExitStatus>;
}

/** Runs `args` remotely, or opens a login shell. `tty` adds a terminal. Throws `usage`, `unknown_machine`. */
export async function shellOn(
  ws: Workspace,
  name: string,
  args: readonly string[],
  streams: TerminalStreams,
  { tty = false } = {},
): Promise<RemoteShell> {
  const hint = verbatim(cmd`belt exec ${name} -- ${args.length === 0 ? ['uptime'] : args}`);
  const machine = await requireMachine(ws, name, 'ssh connects to only one', { hint });
  const cluster = ws.cluster();
  if (args[0]?.startsWith('-') === true) {
    const file = path.join(cluster.files.folder, 'ssh_config');
    throw new BeltError(
      'usage',
      `belt ssh does not accept the ssh option ${args[0]}. Use ssh with belt's SSH configuration.`,
      {
        hint: cmd`belt ssh-config > /dev/null && ssh -F ${file} ${name} ${args}`,
      },
    );
  }
  const access = new RemoteAccess(ws, cluster);
  return {
    run: async () => {
      await using connection = await access.connect(machine, ws.signal);
      await access.pinNewKeys();
      const command = args.length === 0 ? null : args.join(' ');
      // The host's prompt may show a different name than belt uses, or none.
      if (command === null)
        ws.tell('shell_opens', `${name}: ${machine.publicIpv4 ?? machine.privateIpv4}, ${machine.datacenter}`);
      // Like ssh(1), allocate no terminal if stdin is a file or a pipe, because the session would never end.
      const pty = (tty || command === null) && streams.stdin.isTTY === true;
      return await runOnTerminal(connection, command, streams, { pty, term: ws.ports.env['TERM'], signal: ws.signal });
    },
  };
}
