/** Installs, reads and removes the controller's files on a manager, over SSH. */
import { asRoot } from '../../bootstrap/login.ts';
import { withTimeLimit } from '../../concurrency/time-limit.ts';
import { BeltError, cmd } from '../../errors.ts';
import { renderShell } from '../../files/template.ts';
import type { Machine } from '../../machines/machine.ts';
import { quoteMachine } from '../client/agent-errors.ts';
import type { SwarmAccess } from '../client/access.ts';

/** The actions of `templates/keeper/manage.sh`, as error messages name them. */
const ACTIONS = {
  key: 'read the encryption key',
  secrets: "read the controller's secrets",
  configure: "update the controller's secrets",
  revision: 'check the controller',
  pack: 'copy the controller',
  stage: 'upload the controller',
  staged: 'check the uploaded controller',
  check: "verify the controller's access to the cloud",
  verify: "verify the installed controller's access to the cloud",
  discard: 'remove the uploaded controller',
  activate: 'start the controller',
  replace: 'start the new controller',
  revert: 'start the previous controller',
  log: "read the controller's log",
  remove: 'remove the controller',
} as const;

const CONNECT_MS = 15_000;
const ACTION_MS = 300_000;
const OUTPUT_MAX = 256 << 20;

/** Runs an action and returns its output. Throws `remote_command`, or as SSH does. */
export async function onManager(
  { connections, signal: stop }: Pick<SwarmAccess, 'connections' | 'signal'>,
  machine: Machine,
  action: keyof typeof ACTIONS,
  stdin?: Buffer,
): Promise<string> {
  const script = asRoot(machine, renderShell('keeper/manage.sh', { action }));
  const limit = { ms: ACTION_MS, action: `${ACTIONS[action]} on ${machine.name}`, machine: machine.name };
  const { code, stdout, stderr } = await withTimeLimit(limit, stop, async (signal) => {
    await using connection = await connections.connect(machine, signal, CONNECT_MS);
    return await connection.exec(script, { signal, stdin, maxOutputBytes: OUTPUT_MAX });
  });
  if (code === 0) return stdout.trim();
  const why = stderr.trim().split('\n').slice(-5).join('; ') || `exit code ${code}`;
  throw new BeltError('remote_command', `Failed to ${ACTIONS[action]}. ${quoteMachine(machine.name, why)}`, {
    machine: machine.name,
    hint: cmd`belt controller status`,
  });
}
