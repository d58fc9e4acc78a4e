/** Keeps a change of `allow_from` from locking out the operator who makes it. */
import { inForce, type Settings } from '../../config/settings.ts';
import { failureIn, isBeltError } from '../../errors.ts';
import { cmd, formatCommand } from '../../hint.ts';
import { DRIVERS } from '../../../drivers/registry.ts';
import { contains, parseCidr, requireCidr } from '../../net/cidr.ts';
import type { Workspace, WorkspaceView } from '../workspace.ts';
import { detectOwnAddress } from './own-address.ts';

export const asList = (value: unknown): string[] => [value ?? []].flat().map(String);

export function admits(sources: readonly string[], address: string): boolean {
  return sources.some((source) => {
    const block = parseCidr(source);
    return source === 'anywhere' || (block !== null && contains(block, requireCidr(address)));
  });
}

/** The `allow_from` of each cloud that has machines. Without the key, belt leaves the operators' rules alone. */
export function allowedSources(ws: WorkspaceView, settings: Settings): string[][] {
  const drivers = new Set(Object.values(ws.cluster().state.machines).map(({ driver }) => driver));
  return [...drivers]
    .filter(
      (driver) => DRIVERS[driver]?.firewalls !== undefined && inForce(settings, driver, 'firewall')?.value !== false,
    )
    .flatMap((driver) => {
      const sources = (settings.blocks[driver]?.['allow_from'] ?? settings.top.allow_from)?.value;
      return sources === undefined ? [] : [asList(sources)];
    });
}

interface AccessChange {
  /** The sources that may lose their access. */
  readonly former: readonly string[];
  /** The settings after the change. */
  readonly settings: Settings;
}

/** `--yes` does not answer the question, but `--allow-lockout` does. Throws `protected` if it is declined. */
export async function confirmAccess(ws: Workspace, { former, settings }: AccessChange): Promise<void> {
  const lists = allowedSources(ws, settings).filter((sources) => !sources.includes('anywhere'));
  const removed = former.filter((source) => lists.some((sources) => !sources.includes(source)));
  if (removed.length === 0 || ws.choice.allowLockout === true) return;

  const own = await detectOwnAddress(ws).catch(failureIn);
  if (isBeltError(own)) {
    const message = `belt cannot detect your address. Close the firewall to ${removed.join(', ')}?`;
    return ws.ask({ code: 'lockout', message, default: false });
  }
  if (!admits(removed, own.address) || lists.every((sources) => admits(sources, own.address))) return;

  const message = `allow_from would no longer have your address (${own.address}, ${own.by}), so this computer would lose its access to the machines. Continue?`;
  const instead = formatCommand(cmd`belt ${ws.choice.typed ?? ['apply']} --allow-lockout`);
  await ws.ask({ code: 'lockout', message, default: false, instead });
}
