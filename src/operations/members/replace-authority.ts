/** `belt certs rotate`: the CA, and everything else that depends on it. */
import type { BeltError } from '../../errors.ts';
import type { CallResult } from '../../swarm-agent/protocol/calls.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { rotateAuthority, rotationLeft } from '../certs/rotate-authority.ts';
import { tryUpdatingController } from '../controller/install-controller.ts';
import { tryRevokingInvitations, warnOfEndingInvitations } from '../invitations/manage-invitations.ts';
import { tryRenewingExporter } from '../metrics/exporter-certificate.ts';
import { warnOfEndingTokens } from '../tokens/manage-tokens.ts';

export interface ReplacedAuthority {
  readonly status: CallResult<'ca.status'>;
  /** What the rotation still waits for after the timeout. */
  readonly left: BeltError | null;
}

export async function replaceAuthority(ws: Workspace, timeoutMs: number): Promise<ReplacedAuthority> {
  await warnOfEndingTokens(ws);
  const invitations = await warnOfEndingInvitations(ws);
  const status = await rotateAuthority(ws, timeoutMs);

  const problems = [
    await tryRenewingExporter(ws),
    await tryUpdatingController(ws),
    await tryRevokingInvitations(ws, invitations),
  ];
  for (const problem of problems) if (problem !== null) ws.tell('agent_problem', problem);

  return { status, left: rotationLeft(status, (name) => ws.cluster().state.machines[name]?.driver) };
}
