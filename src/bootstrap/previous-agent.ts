/** Keeps the files of a running agent, which `templates/bootstrap/start.sh` restores if its successor fails. */
import { BeltError, cmd, failureIn } from '../errors.ts';
import { renderShell } from '../files/template.ts';
import type { Conversation } from './conversation.ts';
import type { Facts } from './facts.ts';
import { notStarted } from './steps/certificate.ts';

const REPLY_MS = 300_000;

/** Must precede every step of a bootstrap that restarts the agent. Throws `remote_command` if the copy fails. */
export async function keepPreviousAgent(conversation: Conversation, facts: Facts, signal: AbortSignal): Promise<void> {
  // Files that are newer than the agent come from an interrupted bootstrap, which has kept the working ones.
  if (!facts.running || facts.outdated.length > 0) return;

  await conversation.send(renderShell('bootstrap/keep-previous.sh'));
  await conversation.until(['kept'], REPLY_MS, signal);
}

/** Reads why the new agent failed. The machine reports that after `restored`, the previous agent's own report. */
export async function rollbackError(
  conversation: Conversation,
  { machine, restored }: { readonly machine: string; readonly restored: string },
  signal: AbortSignal,
): Promise<BeltError> {
  const cause = await conversation.next(REPLY_MS, signal).then(({ rest }) => notStarted(machine, rest), failureIn);
  const result = restored === 'ready' ? 'is running again' : 'was restored, but did not start either';
  return new BeltError(cause.code, `${cause.message}. The previous agent ${result}.`, {
    machine,
    cause,
    hint: cmd`belt logs ${machine}`,
  });
}
