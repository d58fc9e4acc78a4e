/** Builds the encrypted parts of a revision. */
import { hash } from 'node:crypto';

import { loadAuthority, signKey } from '../../certs/authority.ts';
import { newKey } from '../../certs/csr.ts';
import { splitPem } from '../../certs/identity.ts';
import { AUTHORITY_LIFETIME_MS } from '../../certs/profiles.ts';
import { type Facts, type FactValues, withValues } from '../../planning/facts/fact.ts';
import { allKeys, certificateName, type Members, operatorKeys } from '../../planning/members/members.ts';
import { CA_PASSPHRASE } from '../../workspace/new-cluster.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { type Bundle, KEY_FILES } from '../keys/bundle.ts';
import { encodeLocation, type Location, storedPart } from './location.ts';
import type { Revision } from './revision.ts';
import { encryptPart, type OwnMember } from './store-client.ts';

export const SIGNING_KEY = 'store.key';

export const keysDigest = (keys: Bundle): string =>
  hash('sha256', JSON.stringify(KEY_FILES.map((name) => keys.get(name) ?? null)));

export const publicKeysDigest = (keys: Bundle): string =>
  hash('sha256', JSON.stringify([keys.get('ca.crt')?.trim(), keys.get('ssh_key.pub')?.trim()]));

/** A revision has the fact that describes it, so that a command that is killed leaves no contradiction. */
export function withFacts(ws: WorkspaceView, location: Location, values: FactValues, { name }: OwnMember): Location {
  const facts: Facts = withValues(location.facts, values, { by: name, at: ws.ports.now() });
  return { ...location, facts };
}

/** A pipeline's reader must work however long no operator runs a command, so the certificate lasts as long as its CA. */
function issueReader(ws: WorkspaceView, keys: Bundle, name: string): Bundle {
  const roots = keys.get('ca.crt') ?? '';
  const [root = ''] = splitPem(roots);
  const authority = loadAuthority(root, keys.get('ca.key') ?? '', ws.ports.env[CA_PASSPHRASE] || undefined);
  const { pem, publicKey } = newKey();

  const role = 'reader';
  const identity = { cluster: authority.cluster, role, name: certificateName(name, { role }) } as const;
  const options = { nowMs: ws.ports.now(), lifetimeMs: AUTHORITY_LIFETIME_MS };
  const { certificate } = signKey(authority, publicKey, identity, options);
  return new Map(Object.entries({ 'ca.crt': roots, 'operator.key': pem, 'operator.crt': certificate }));
}

interface Draft {
  readonly members: Members;
  readonly keys: Bundle;
  readonly location: Location;
  /** The readers' bundles that stay valid. */
  readonly readers: Revision['readers'];
}

interface Encrypted {
  readonly parts: Pick<Revision, 'keys' | 'location' | 'readers' | 'publicKeys'>;
  /** The readers' new certificates. */
  readonly certificates: readonly string[];
}

/** Encrypts the draft, with a new certificate for each reader who has none. */
export async function encryptDraft(ws: WorkspaceView, draft: Draft): Promise<Encrypted> {
  const { members, keys, location } = draft;
  const readers = { ...draft.readers };
  const certificates: string[] = [];

  for (const [name, { key, role }] of Object.entries(members)) {
    if (role !== 'reader' || Object.hasOwn(readers, name)) continue;
    const bundle = issueReader(ws, keys, name);
    readers[name] = await encryptPart(ws, bundle, [key]);
    certificates.push(bundle.get('operator.crt') ?? '');
  }

  const parts = {
    keys: await encryptPart(ws, keys, operatorKeys(members)),
    location: await encryptPart(ws, encodeLocation(storedPart(location)), allKeys(members)),
    readers,
    publicKeys: publicKeysDigest(keys),
  };
  return { parts, certificates };
}
