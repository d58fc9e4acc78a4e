import { factsOf, keyDigest, signedByOne } from '../../certs/identity.ts';
import { readPem } from '../../certs/authority.ts';
import { NO_LOCATION, locationIn } from '../../certs/location-extension.ts';
import { assert, BeltError, cmd } from '../../errors.ts';
import type { Facts } from '../facts.ts';
import { renderShell } from '../../files/template.ts';
import { entitlementOf, type SignedIdentity, rejoin } from '../recorded-identity.ts';
import type { Deed, StepTools, BootstrapStep } from '../step.ts';
import type { DesiredState } from '../desired-state.ts';
import { isCallersOwn } from '../../certs/profiles.ts';

/** Bootstrap alone renews the certificate of a machine that is no node yet: below this share of its life it is due. */
const DUE_SHARE = 0.25;

export type CertificateVerdict =
  | { readonly do: 'keep' }
  /** The agent makes its key (or has it; `fresh`: it makes another) and asks with a request. */
  | { readonly do: 'enrol'; readonly fresh: boolean }
  /** Another certificate for the same key, as who our side holds it to be. */
  | { readonly do: 'resign'; readonly pem: string; readonly identity: SignedIdentity };

/** A node renews its own certificate before it runs out; that of a plain machine is renewed by a bootstrap. */
function isDue({ role, notBefore, notAfter }: ReturnType<typeof factsOf>, nowMs: number): boolean {
  const left = (notAfter - nowMs) / (notAfter - notBefore);
  // A computer whose clock was ahead has signed one that is not valid yet.
  return left <= 0 || left > 1 || (role === 'machine' && left < DUE_SHARE);
}

/**
 * What to do about a machine's certificate. What lies on a machine proves nothing: what is signed is what our own side
 * holds for it (standing.ts). Throws `certificate` where nothing may be signed.
 */
export function judgeCertificate(facts: Facts, wanted: DesiredState): CertificateVerdict {
  const { machine, cluster, nowMs, standing } = wanted;
  if (wanted.forgets !== null) return { do: 'enrol', fresh: true };
  if (facts.certificate === null || facts.roots === null || !facts.hasKey) return { do: 'enrol', fresh: false };
  const x509 = readPem(facts.certificate);
  const held = factsOf(x509);
  assert(held.cluster === cluster.id, 'what another cluster signed is given up or refused before');
  const isOurs = signedByOne(x509, cluster.roots);
  if (!isOurs && held.role === 'machine') return { do: 'enrol', fresh: false };
  if (!isOurs) throw notOurs(machine, held.role);
  const entitled = entitlementOf(machine, held, keyDigest(x509), standing);
  // A machine certificate of 0.1 has no datacenter or region, so the machine would join without them.
  const isOutdated = held.role === 'machine' && locationIn(x509) === NO_LOCATION;
  const due = wanted.renew !== false || isDue(held, nowMs) || isOutdated;
  if ('refuse' in entitled) {
    // A node's own affair, as long as nothing is signed for it; no agent may run with an operator's key.
    if (!due && !isCallersOwn(held.role)) return { do: 'keep' };
    throw new BeltError('certificate', `Refusing to sign a certificate: ${machine} ${entitled.refuse}`, {
      machine,
      hint: entitled.hint,
    });
  }
  const isRekeyed = wanted.renew === 'key' && held.role === 'machine';
  if (entitled.sign === 'new-key' || isRekeyed) return { do: 'enrol', fresh: true };
  return due ? { do: 'resign', pem: facts.certificate, identity: entitled.sign } : { do: 'keep' };
}

/**
 * The certificate. A first one comes by a request from the agent itself, so its act starts the agent, and answers it; a
 * renewed one is signed for the key that is there.
 */
export const certificate: BootstrapStep = {
  id: 'certificate',
  usesRuntime: () => true,
  check: (facts, wanted) => {
    const verdict = judgeCertificate(facts, wanted);
    if (verdict.do === 'keep') return null;
    if (verdict.do === 'resign') return 'renew the certificate';
    return `generate a ${verdict.fresh ? 'new ' : ''}key, sign its certificate and start the agent`;
  },
  act: (facts, wanted, planned, site) => {
    const verdict = judgeCertificate(facts, wanted);
    assert(verdict.do !== 'keep', 'a step that has nothing to do does not act');
    if (verdict.do === 'enrol')
      return {
        script: renderShell('bootstrap/enrol.sh', { fresh: verdict.fresh ? 'yes' : '' }),
        payload: [],
        answer: (said) => signRequest(said, wanted, site),
      };
    const signed = site.signer.signAgain(verdict.pem, verdict.identity, site.machine);
    // An agent that is started by the next step reads it then.
    const reload = facts.running && !planned.has('start') ? 'yes' : '';
    return { script: renderShell('bootstrap/resign.sh', { certificate: signed, reload }), payload: [], signed };
  },
};

/** The agent's request, answered by its certificate. Throws `remote_command` where it says something else. */
function signRequest(said: string, { cluster }: DesiredState, { machine, signer }: StepTools): Deed {
  const request = /^csr ([A-Za-z0-9+/=]+)$/.exec(said)?.[1];
  if (request === undefined) throw notStarted(machine.name, said);
  const signed = signer.signRequest(Buffer.from(request, 'base64').toString('utf8'), machine);
  const script = renderShell('bootstrap/certificate.sh', { roots: cluster.roots.join(''), certificate: signed });
  return { script, payload: [], signed };
}

/** What an agent said in place of `ready`. */
export function notStarted(machine: string, said: string): BeltError {
  return new BeltError('remote_command', `The agent on ${machine} failed to start: ${said.slice(0, 300)}`, {
    machine,
    hint: { commands: [cmd`belt ssh ${machine}`], text: "Check the agent's log on the machine." },
  });
}

function notOurs(machine: string, role: string): BeltError {
  const why = `${machine} has a ${role} certificate that is not signed by this cluster's CA`;
  return new BeltError('certificate', why, {
    machine,
    hint: rejoin(machine),
  });
}
