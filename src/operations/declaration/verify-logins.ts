/** Tries a changed SSH user or port on the existing machines, before the setting is stored. */
import { existsSync } from 'node:fs';

import { within } from '../../concurrency/clock.ts';
import type { Settings } from '../../config/settings.ts';
import { BeltError, cmd, type ErrorCode } from '../../errors.ts';
import { formatCommand } from '../../hint.ts';
import { compressNames } from '../../range/compress.ts';
import { applyRecordChanges, recordChanges } from '../../workspace/inventory/follow-settings.ts';
import { UnsavedChanges } from '../../workspace/inventory/unsaved.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { machineShell, onHosts } from '../hosts/host-shells.ts';

const LOGIN_MS = 20_000;

/** The machine has answered, and the user is of no use there. */
const REJECTIONS: readonly ErrorCode[] = ['ssh_auth', 'no_root', 'no_shell'];

/**
 * Throws `refused` if a machine rejects the login that `settings` give it, unless `--allow-lockout` is set. Only warns
 * about a machine that does not answer, because the change may be meant to repair it.
 */
export async function verifyLogins(
  ws: Workspace,
  settings: Settings,
  { except = new Set() }: { readonly except?: ReadonlySet<string> } = {},
): Promise<void> {
  const changes = await recordChanges(ws, settings);
  const machines = changes.flatMap(({ machine, values }) => {
    const changed = { ...machine, ...values };
    const isSameLogin = changed.sshUser === machine.sshUser && changed.sshPort === machine.sshPort;
    return isSameLogin || except.has(machine.name) ? [] : changed;
  });
  if (machines.length === 0 || ws.choice.allowLockout === true) return;

  const { files } = ws.cluster();
  if (!existsSync(files.sshKey))
    return ws.tell('login_unverified', 'The new SSH login was not tested, because this folder lacks the SSH key');

  // A bastion that is one of the machines requires its new login too.
  const unsaved = new UnsavedChanges();
  unsaved.add(files.folder, (state) => applyRecordChanges(state, changes));
  const trial = ws.with({ unsaved });
  const outcomes = await onHosts(ws, machines, (machine) =>
    machineShell(trial, machine, within(LOGIN_MS, ws.signal))('true', 'root'),
  );

  const failures = outcomes.flatMap((outcome) => (outcome.ok ? [] : outcome));
  const rejections = failures.filter(({ error }) => REJECTIONS.includes(error.code));
  const [first] = rejections.length > 0 ? rejections : failures;
  if (first === undefined) return;

  const range = compressNames((rejections.length > 0 ? rejections : failures).map(({ name }) => name));
  if (rejections.length === 0)
    return ws.tell('login_unverified', `The new SSH login could not be tested on ${range}: ${first.error.message}`);

  const user = machines.find(({ name }) => name === first.name)?.sshUser ?? '';
  const override = formatCommand(cmd`belt ${ws.choice.typed ?? ['apply']} --allow-lockout`);
  throw new BeltError(
    'refused',
    `Cannot use the new SSH login on ${range}: ${first.error.message}. Nothing was changed.`,
    {
      cause: first.error,
      hint: {
        commands: [cmd`belt exec ${range} -- id ${user}`],
        text: `The user must exist, accept the key ${files.sshPublicKey}, and be root or have sudo without a password. To store the setting anyway, run: ${override}`,
      },
    },
  );
}
