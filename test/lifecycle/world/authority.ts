/** The CA, the certificates and Docker's keys. The managers only know them in histories that set `state.access`. */
import { X509Certificate } from 'node:crypto';

import { createAuthority } from '../../../src/certs/authority.ts';
import { factsOf } from '../../../src/certs/identity.ts';
import { BeltError } from '../../../src/errors.ts';
import { clock } from '../runtime/clock.ts';

const signatures = new Map();

function isSignedBy(certificate, root) {
  return signatures.getOrInsertComputed(certificate + root, () =>
    new X509Certificate(certificate).verify(new X509Certificate(root).publicKey),
  );
}

const serialOf = (certificate) => factsOf(new X509Certificate(certificate)).serial;

export const trusts = ({ roots }, root) => roots.some((one) => one.trim() === root.trim());

export const accepts = ({ roots, revoked }, certificate) =>
  roots.some((root) => isSignedBy(certificate, root)) && !revoked.includes(serialOf(certificate));

/** A machine outside the swarm trusts the CA of its bootstrap, which is not simulated. */
export function checkCaller({ state }, machine, { cert }) {
  if (state.access === undefined || machine.nodeId === null || accepts(state.access, cert)) return;
  throw new BeltError('certificate', `${machine.name} rejected the certificate`, { machine: machine.name });
}

function rowOf({ roots, revoked }, { pem, serial, name, notAfter }) {
  return {
    serial,
    role: 'operator',
    name,
    nodeId: null,
    notAfter: new Date(notAfter).toISOString(),
    revokedAt: revoked.includes(serial) ? new Date(clock.now).toISOString() : null,
    caDropped: !roots.some((root) => isSignedBy(pem, root)),
  };
}

/** A rotation ends once every node runs. */
function rotation(world) {
  const { access } = world.state;
  const { nodes } = world.belt;
  const off = nodes.filter((node) => !world.hostOf(node)).map(({ name }) => name);
  if (off.length === 0 && access.isRotating)
    Object.assign(access, { roots: access.roots.slice(0, 1), isRotating: false });

  const waiting = access.isRotating ? off : [];
  const counts = { renewed: nodes.length - waiting.length, total: nodes.length };
  return { phase: access.isRotating ? 'reissue' : 'none', waiting, ...counts, roots: access.roots };
}

export function recordCertificate({ issued }, pem) {
  const { serial, name, notAfter, role } = factsOf(new X509Certificate(pem));
  const isNew = role !== 'machine' && !issued.some((one) => one.serial === serial);
  if (isNew) issued.push({ pem, serial, name, notAfter });
  return isNew;
}

const CALLS = {
  'ca.status': rotation,
  'ca.rotate'(world, { certificate }) {
    const { access } = world.state;
    if (access.roots[0].trim() !== certificate.trim())
      Object.assign(access, { roots: [certificate, access.roots[0]], isRotating: true });
    return rotation(world);
  },
  'certs.list'({ state: { access } }, { revoked }) {
    const rows = access.issued.map((one) => rowOf(access, one));
    return { certificates: rows.filter(({ revokedAt }) => !revoked || revokedAt !== null), signed: null };
  },
  'certs.record': ({ state }, { certificate }) => ({ changed: recordCertificate(state.access, certificate) }),
  'certs.revoke'({ state: { access } }, { which }) {
    const named = access.issued.filter(({ serial, name }) => [serial, `operator:${name}`].includes(which));
    const serials = named.map(({ serial }) => serial).filter((serial) => !access.revoked.includes(serial));
    access.revoked.push(...serials);
    return { serials };
  },
  'node.revoked'(_world, { text }, machine) {
    machine.revoked = text.match(/(?<=")[0-9a-f]{24,40}(?=",\d)/g) ?? [];
    return { changed: true };
  },
};

/** Answers a call, with the certificates if the history simulates them. `backups` holds what each backup knew. */
export function withAuthority(world, { name, params, machine, credentials }, handler) {
  const { access } = world.state;
  if (access === undefined) return handler();
  if (name in CALLS) return CALLS[name](world, params, machine);

  const isFounding = name === 'node.restore' && machine.nodeId === null;
  const result = handler();
  if (name === 'node.backup')
    access.backups[new Date().toISOString()] = structuredClone([access.issued, access.revoked]);
  if (!isFounding) return result;

  const [issued, revoked] = structuredClone(access.backups[world.belt.restoredFrom]);
  const roots = [...credentials.roots];
  Object.assign(access, { roots, isRotating: false, issued, revoked: [...revoked, ...(machine.revoked ?? [])] });
  return result;
}

const newRoot = () => createAuthority('0'.repeat(32), clock.now).certificate;
const newTokens = (world) => ({ Worker: `SWMTKN-1-${world.id()}`, Manager: `SWMTKN-1-${world.id()}` });

/** `GET /swarm` and `POST /swarm/update`. Docker's backups have these keys. */
export function dockerKeys(world, { method, body }, query) {
  if (world.state.access === undefined) return {};

  world.docker.keys = world.docker.keys?.length ? world.docker.keys : [{ root: newRoot(), tokens: newTokens(world) }];
  const [keys] = world.docker.keys;
  if (method === 'POST' && body.CAConfig.ForceRotate > 0) keys.root = newRoot();
  if (query.has('rotateWorkerToken')) keys.tokens = newTokens(world);
  return { TLSInfo: { TrustRoot: keys.root }, JoinTokens: keys.tokens };
}
