/** Checks that the firewalls of recreated machines will admit the operator, who may have moved since the backup. */
import { BeltError, failureIn, isBeltError } from '../../errors.ts';
import { cmd } from '../../hint.ts';
import { parseCidr } from '../../net/cidr.ts';
import type { Batch } from '../../planning/recovery/recreate-plan.ts';
import { requestKeys } from '../../workspace/facts/publish.ts';
import { applyRules, planCluster, type PlannedRoles } from '../../workspace/network/network-plan.ts';
import { detectOwnAddress, rememberOwnAddress, withOwnAddress } from '../../workspace/network/own-address.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { configure } from '../hosts/host-list.ts';
import { admits, asList } from '../../workspace/network/confirm-access.ts';

/** The sources in the value of `--allow-from`. Throws `usage`. */
export function parseAllowFrom(given: string): string[] {
  const sources = given.split(',');
  const isValid = (source: string): boolean =>
    ['me', 'anywhere'].includes(source) || (parseCidr(source) !== null && !source.endsWith('/0'));

  const invalid = sources.find((source) => !isValid(source));
  if (invalid === undefined) return sources;
  throw new BeltError('usage', `Invalid --allow-from '${invalid}': expected me, anywhere, an address or a CIDR range`);
}

/**
 * `--allow-from`: adds sources to `allow_from`. `me`, or an address that `isDetected`, replaces only this operator's former address. Throws
 * `usage`.
 */
export async function addOperatorAccess(ws: Workspace, given: string, { isDetected = false } = {}): Promise<void> {
  const sources = parseAllowFrom(given);
  let own = isDetected ? given : null;
  if (sources.includes('me')) own = (await detectOwnAddress(ws, { asksAgents: false })).address;
  const added = sources.map((source) => (source === 'me' ? (own ?? source) : source));

  const { top, blocks } = await ws.settings();
  const kept = (value: unknown): string[] => (own === null ? asList(value) : withOwnAddress(ws, asList(value), own));
  const extended = (value: unknown): string[] => [...new Set([...kept(value), ...added])];
  const values: Record<string, string[]> = { allow_from: extended(top.allow_from?.value) };
  for (const [driver, block] of Object.entries(blocks))
    if (block?.['allow_from'] !== undefined) values[`${driver}.allow_from`] = extended(block['allow_from'].value);

  ws.tell('own_address', `Adding ${added.join(', ')} to allow_from`);
  if (ws.choice.dryRun) return;
  await configure(ws, values);
  await requestKeys(ws, Object.keys(values));
  if (own !== null) rememberOwnAddress(ws, own, asList(top.allow_from?.value));
}

/** Applies `allow_from` to the existing machines, so that a firewall cannot make a running manager look lost. */
export async function admitOperator(ws: Workspace, roles: PlannedRoles = {}): Promise<void> {
  if (ws.choice.dryRun) return;
  await ws.change(async ({ store }) =>
    applyRules(ws, store, await planCluster(ws, store.state, roles), { isRecovery: true, isUrgent: true }),
  );
}

/** This computer's address, if the firewalls of one of the drivers do not admit it. Null if they do, or if it is unknown. */
export async function findBlockedAddress(ws: Workspace, drivers: readonly string[]): Promise<string | null> {
  const settings = await ws.settings();
  // Behind a bastion, the machines see the bastion's address.
  if (settings.top.ssh_proxy !== undefined) return null;

  const lists: string[][] = [];
  for (const driver of drivers) {
    const options = await ws.driverOptions(driver, settings);
    if (options['firewall'] === true) lists.push(asList(options['allow_from']));
  }
  if (lists.every((sources) => sources.includes('anywhere'))) return null;

  const own = await detectOwnAddress(ws, { asksAgents: false }).catch(failureIn);
  return isBeltError(own) || lists.every((sources) => admits(sources, own.address)) ? null : own.address;
}

/**
 * Returns the plan's sentences about `allow_from`. Throws `refused` if it lacks this computer's address, unless
 * `isSettled`: a machine has answered, or the operator has passed `--allow-from`. The firewall may also be why the
 * `running` machines have not answered.
 */
export async function checkOperatorAccess(
  ws: Workspace,
  batches: readonly Batch[],
  { isSettled, running = [] }: { readonly isSettled: boolean; readonly running?: readonly Pick<Batch, 'driver'>[] },
): Promise<string[]> {
  const settings = await ws.settings();
  const notes: string[] = [];
  for (const driver of new Set([...batches, ...running].map((one) => one.driver))) {
    const options = await ws.driverOptions(driver, settings);
    if (options['firewall'] !== true) continue;

    const sources = asList(options['allow_from']);
    const isCreating = batches.some((batch) => batch.driver === driver);
    const rule = `The ${isCreating ? 'new ' : ''}machines on ${driver} admit operators from ${sources.join(', ') || 'no address'} (allow_from)`;
    if (isCreating) notes.push(`${rule}.`);
    // Behind a bastion, the machines see the bastion's address.
    if (isSettled || sources.includes('anywhere') || settings.top.ssh_proxy !== undefined) continue;

    const own = await detectOwnAddress(ws, { asksAgents: false }).catch(failureIn);
    if (isBeltError(own)) notes.push('Failed to detect your address. If it is not listed, pass --allow-from.');
    else if (!admits(sources, own.address))
      throw new BeltError('refused', `${rule}, but your address is ${own.address}, ${own.by}. Nothing was created.`, {
        hint: {
          commands: [cmd`belt ${ws.choice.typed ?? ['backup', 'restore', '--create']} --allow-from ${own.address}`],
          text: 'If the machines see another address of yours, specify that one. In a recovery script, set ALLOW_FROM.',
          verbatim: true,
        },
      });
  }
  return notes;
}
