import { signKey } from '../../certs/authority.ts';
import { newKey } from '../../certs/csr.ts';
import { CERTIFIED_NAME, AUTHORITY_LIFETIME_MS } from '../../certs/profiles.ts';
import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import { formatCommand } from '../../hint.ts';
import { requireHostPort } from '../../net/addresses.ts';
import {
  type Grant,
  TOKEN_PREFIX,
  permissionProblem,
  encodeGrant,
  decodeGrant,
  owns,
} from '../../planning/tokens/grant.ts';
import { serviceDenials, describeDenials } from '../../planning/tokens/policy.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { secretNamingKey } from '../../swarm/stacks/objects.ts';
import { propose, stepOn } from '../../workspace/propose.ts';
import { withSwarm, withSwarmAccess } from '../../workspace/swarm-session.ts';
import type { WorkspaceView, Workspace } from '../../workspace/workspace.ts';
import { revokeOperator } from '../certs/operators.ts';
import { requireEngines } from '../engines/require-engines.ts';
import { checkStackName } from '../stacks/read-compose.ts';
import { encodeToken } from './token-value.ts';
import { publishFacts } from '../../workspace/facts/publish.ts';
import { policyViewOf } from '../stacks/policy-view.ts';
import { grantsRecord } from '../../swarm/records/tokens.ts';
import { PROXY } from '../../planning/domains/label.ts';
import { rememberSecret } from '../keys/portable-secrets.ts';
import { clusterTime, requireCorrectClock } from '../../swarm/client/clocks.ts';

export interface TokenRequest extends Grant {
  readonly name: string;
  readonly lifetimeMs: number;
}

export interface TokenRow {
  readonly name: string;
  readonly serial: string;
  /** ISO 8601. */
  readonly expires: string;
  /** Null if a restore did not bring back the record of grants. */
  readonly stacks: readonly string[] | null;
  readonly allow: readonly string[] | null;
}

/** The grant must fit into a TLS handshake. */
const GRANT_CHARACTERS_MAX = 4_000;

function checkRequest({ name, stacks, allow, lifetimeMs }: TokenRequest): void {
  const problems = [
    ...(name !== '' && CERTIFIED_NAME.test(TOKEN_PREFIX + name)
      ? []
      : [`Invalid token name '${name}': use up to 58 letters, digits, ".", "_" and "-"`]),
    ...(stacks.length === 0 ? ['--stack is required'] : []),
    ...(lifetimeMs >= 3_600_000 && lifetimeMs <= AUTHORITY_LIFETIME_MS
      ? []
      : ['--expires must be a duration from 1h to 3650d']),
    ...allow.flatMap((one) => permissionProblem(one) ?? []).map((problem) => `--allow ${problem}`),
    ...(encodeGrant({ stacks, allow }).length > GRANT_CHARACTERS_MAX
      ? ['Too many stacks and permissions for one token']
      : []),
  ];
  if (problems.length > 0) throw new BeltError('usage', problems.join('\n'));
  for (const stack of stacks) checkStackName(stack);
  if (stacks.includes(PROXY))
    throw new BeltError('usage', `A token cannot deploy ${PROXY}, which has every site's keys`);
}

export async function validTokens(ws: WorkspaceView, swarm: Swarm): Promise<TokenRow[]> {
  const [{ certificates }, grants] = await Promise.all([swarm.cluster('certs.list', {}), grantsRecord.read(swarm)]);
  const mayHaveExpired = certificates.some(
    ({ name, notAfter }) => name?.startsWith(TOKEN_PREFIX) && Date.parse(notAfter) <= ws.ports.now(),
  );
  const now = mayHaveExpired ? await clusterTime(swarm, ws.ports.now) : ws.ports.now();

  return certificates.flatMap(({ role, name, serial, notAfter, revokedAt, caDropped }) => {
    if (
      role !== 'operator' ||
      !name?.startsWith(TOKEN_PREFIX) ||
      revokedAt !== null ||
      caDropped ||
      Date.parse(notAfter) <= now
    )
      return [];
    const known = grants.find((one) => one.serial === serial);
    return {
      name: name.slice(TOKEN_PREFIX.length),
      serial,
      expires: notAfter,
      ...(known === undefined ? { stacks: null, allow: null } : decodeGrant(known.grant)),
    };
  });
}

/** The tokens that are neither expired nor revoked. */
export function listTokens(ws: WorkspaceView): Promise<TokenRow[]> {
  return withSwarm(ws, ws.cluster(), (swarm) => validTokens(ws, swarm));
}

/** Warns now about what would fail in the pipeline later. */
async function warnOfGaps(ws: WorkspaceView, swarm: Swarm, grant: Grant): Promise<void> {
  const view = await policyViewOf(ws, swarm);
  for (const { ID, Spec } of view.services.filter((service) => owns(grant, service.Spec.Labels))) {
    const denials = serviceDenials(grant, Spec, { id: ID, name: Spec.Name, labels: Spec.Labels }, view);
    if (denials.length > 0)
      ws.tell('stack_warning', `The token cannot update service ${Spec.Name}: ${describeDenials(denials)}`);
  }
  const risky = grant.allow.filter((one) => /^(bind=|cap=|volume-driver=|network=host$)/.test(one));
  if (risky.length > 0)
    ws.tell('stack_warning', `${risky.join(', ')} gives the token access to the hosts, managers included`);
  if ((await ws.settings()).top.ssh_proxy !== undefined)
    ws.tell(
      'stack_warning',
      'The nodes are behind ssh_proxy. A runner outside their network requires BELT_SSH_PROXY and a login there.',
    );
}

/** Returns the token's text, which is stored nowhere. Earlier tokens with that name stay valid. */
export async function issueToken(ws: Workspace, request: TokenRequest): Promise<TokenRow & { readonly token: string }> {
  checkRequest(request);
  requireEngines(ws);
  const { name, stacks, allow, lifetimeMs } = request;
  const grant = encodeGrant({ stacks, allow });
  return withSwarmAccess(ws, async ({ swarm, authority, roots, cluster }) => {
    await requireCorrectClock(swarm, ws.ports.now);
    await warnOfGaps(ws, swarm, { stacks, allow });
    for (const earlier of (await validTokens(ws, swarm)).filter((one) => one.name === name))
      ws.tell(
        'stack_warning',
        `An earlier token ${name} stays valid. To end it, run: belt stack token --revoke ${earlier.serial}`,
      );
    await propose(ws, stepOn('update', [name], `issue a deploy token for ${[...stacks, ...allow].join(', ')}`));
    await publishFacts(ws, swarm);
    // A token may read this key, but not choose it.
    await secretNamingKey(swarm, true);
    const { pem: key, publicKey } = newKey();
    const identity = { cluster: cluster.id, role: 'deployer', name: TOKEN_PREFIX + name, grant } as const;
    const { certificate, serial, notAfter } = signKey(authority, publicKey, identity, {
      nowMs: ws.ports.now(),
      lifetimeMs,
    });
    await grantsRecord.update(swarm, (entries, now) => [
      ...entries.filter((one) => one.notAfter > now),
      { serial, grant, notAfter },
    ]);
    // A token that the cluster does not list could not be revoked, so it is only printed afterwards.
    await swarm.cluster('certs.record', { certificate });
    const managers = Object.fromEntries(
      (await swarm.survey()).voters.map((one) => [one.name, requireHostPort(swarm.endpoint(one.name).address).host]),
    );
    const token = encodeToken({ cluster: cluster.name, key, certificate, roots, managers });
    rememberSecret(ws, 'token', token);
    return { name, serial, expires: new Date(notAfter).toISOString(), stacks, allow, token };
  });
}

/** Revokes all tokens with a name, or the one with a serial number. Returns their serial numbers. */
export function revokeToken(ws: WorkspaceView, which: string): Promise<readonly string[]> {
  return revokeOperator(ws, /^[0-9a-f]{24,32}$/.test(which) ? which : TOKEN_PREFIX + which);
}

/** The command that issues a token with the same name and permissions. */
export function reissueCommand({ name, stacks, allow }: TokenRow): string {
  return formatCommand(
    cmd`belt stack token ${name} --stack ${stacks?.join() ?? 'STACK'} ${allow?.length ? ['--allow', allow.join()] : []}`,
  );
}

/** Names the tokens that a CA rotation ends, each with the command that replaces it. */
export async function warnOfEndingTokens(ws: WorkspaceView): Promise<void> {
  // The rotation itself reports managers that do not answer.
  const tokens = await listTokens(ws).catch(failureIn);
  for (const token of isBeltError(tokens) ? [] : tokens) {
    ws.tell(
      'stack_warning',
      `The rotation ends deploy token ${token.name}. Replace it afterwards: ${reissueCommand(token)}`,
    );
  }
}
