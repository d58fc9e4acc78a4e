/**
 * Converts an agent's error into belt's own. The machine is the one that was called, the hint comes from the table
 * here, and the agent's message is only quoted, because an attacker may control the agent.
 */
import { X509Certificate } from 'node:crypto';

import { factsOf, generationOf, signedByOne } from '../../certs/identity.ts';
import { BeltError, type ErrorCode, cmd, type HintInput } from '../../errors.ts';
import { redact } from '../../input/secrets.ts';

const bootstrap = (machine: string): HintInput => cmd`belt bootstrap ${machine}`;
const status = (): HintInput => cmd`belt swarm status`;
const nodes = (): HintInput => cmd`belt swarm nodes`;

/** The codes that an agent may return, each with its hint. Any other code becomes `failed`. */
const HINTS: Partial<Record<ErrorCode, (machine: string) => HintInput | undefined>> = {
  bad_request: bootstrap,
  bad_token: () => ({ commands: [cmd`belt swarm token worker`, cmd`belt swarm token manager`] }),
  certificate: (machine) => cmd`belt certs renew ${machine}`,
  disk: (machine) => cmd`belt ssh ${machine} df -h`,
  does_not_fit: nodes,
  engine: (machine) => cmd`belt logs --unit engine ${machine}`,
  failed: () => undefined,
  forbidden: () => cmd`belt certs ls`,
  log_corrupt: status,
  no_agent: bootstrap,
  no_engine: bootstrap,
  no_quorum: status,
  outcome_unknown: () => ({ rerun: true, text: 'It is safe to rerun the command.' }),
  refused: () => ({
    commands: [cmd`belt swarm status`],
    text: 'Start any stopped machines first.',
  }),
  state_damaged: bootstrap,
  state_newer: bootstrap,
  timeout: status,
  unknown_machine: nodes,
  unreachable: status,
};

/** The longest quote from a machine, in characters. */
const QUOTE_MAX = 600;

/** Converts an error returned by the agent on `machine`. */
export function translateAgentError(error: BeltError, machine: string): BeltError {
  const code: ErrorCode = Object.hasOwn(HINTS, error.code) ? error.code : 'failed';
  return new BeltError(code, quoteMachine(machine, error.message), {
    machine,
    hint: HINTS[code]?.(machine),
    retryable: error.retryable,
    retryAfterMs: error.retryAfterMs,
    cause: error,
  });
}

/** The operator's certificate and the trusted roots, the signing root first, as PEM. */
interface PresentedCredentials {
  readonly cert: string;
  readonly roots: readonly string[];
}

/** Like {@link translateAgentError}, for an agent that rejects the operator's certificate. */
export function certificateRejection(
  error: BeltError,
  machine: string,
  { cert, roots }: PresentedCredentials,
): BeltError {
  const own = new X509Certificate(cert);
  const { role, name } = factsOf(own);
  if (own.validToDate.getTime() <= Date.now() && role === 'deployer')
    return new BeltError('certificate', `The deploy token expired on ${own.validTo}`, {
      hint: cmd`belt stack token --help`,
    });
  if (own.validToDate.getTime() <= Date.now())
    return new BeltError('certificate', `Your operator certificate expired on ${own.validTo}`, {
      hint: cmd`belt certs operator`,
    });
  const another = cmd`belt certs operator ${name} ${role === 'reader' ? ['--role', 'reader'] : []}`;
  // An interrupted rotation has added a root, but has not replaced this certificate.
  const byAge = roots.toSorted((one, other) => generationOf(one) - generationOf(other));
  if (signedByOne(own, byAge.slice(0, -1)) && !/ is revoked/.test(error.message))
    return new BeltError(
      'certificate',
      'Your operator certificate was signed by the previous CA, and the CA rotation did not finish on this computer',
      {
        hint: { commands: [cmd`belt certs rotate`, another] },
        cause: error,
      },
    );
  // Agents have no code for a revocation.
  if (/ is revoked/.test(error.message))
    return new BeltError('certificate', quoteMachine(machine, error.message), {
      machine,
      hint: { commands: [another], text: 'Ask someone with the CA key to issue a new certificate.' },
      cause: error,
    });
  return new BeltError('certificate', quoteMachine(machine, error.message), {
    machine,
    hint: {
      commands: [cmd`belt ssh ${machine} date -u`, another],
      text: "Compare the machine's clock with this computer's. If both are correct, ask someone with the CA key to issue a new certificate.",
    },
    cause: error,
  });
}

/** Returns `node1 reported: "..."` on one line, with inner quotes replaced and long text truncated. */
export function quoteMachine(machine: string, text: string): string {
  return `${machine} reported: ${quoteText(text)}`;
}

/** Quotes text that is not belt's own. Secrets are removed first, because a truncated one is no longer recognized. */
export function quoteText(text: string): string {
  const line = redact(text).replace(/\s+/g, ' ').replaceAll('"', "'").trim();
  return `"${line.length > QUOTE_MAX ? `${line.slice(0, QUOTE_MAX)}…` : line}"`;
}
