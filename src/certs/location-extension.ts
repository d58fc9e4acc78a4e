/** A machine's location, as a non-critical certificate extension (RFC 1155 experimental arc) that it cannot forge. */
import type { X509Certificate } from 'node:crypto';

import { child, content, decode, oidOf, sequence, oid, octets, utf8, type Der, type Tree } from './der.ts';

/** A machine's location as recorded by the operator. The node's record has the same fields. */
export interface CertifiedLocation {
  readonly driver: string | null;
  readonly datacenter: string | null;
  readonly region: string | null;
  readonly size: string | null;
  readonly network: string | null;
  readonly publicIpv4: string | null;
  readonly privateIpv4: string | null;
}

/** The location of a machine whose certificate specifies none. */
export const NO_LOCATION: CertifiedLocation = {
  driver: null,
  datacenter: null,
  region: null,
  size: null,
  network: null,
  publicIpv4: null,
  privateIpv4: null,
};

const OID = '1.3.6.1.3.2378.1';
/** The maximum length of a field, such as a network name. */
const TEXT_MAX = 512;

/** Encodes the location as a certificate extension. */
export function locationExtension({
  driver,
  datacenter,
  region,
  size,
  network,
  publicIpv4,
  privateIpv4,
}: CertifiedLocation): Der {
  return sequence(
    oid(OID),
    octets(utf8(JSON.stringify([driver, datacenter, region, size, network, publicIpv4, privateIpv4]))),
  );
}

/** Reads the location from a certificate. Returns {@link NO_LOCATION} if the extension is missing or invalid. */
export function locationIn(certificate: X509Certificate): CertifiedLocation {
  try {
    const body = child(decode(certificate.raw), 0);
    const extensions = items(child(child(body, items(body).length - 1), 0));
    const match = extensions.find((extension) => oidOf(child(extension, 0)) === OID);
    if (match === undefined) return NO_LOCATION;
    const values: unknown = JSON.parse(
      content(decode(content(child(match, items(match).length - 1)))).toString('utf8'),
    );
    if (!Array.isArray(values) || !values.every(isText)) return NO_LOCATION;
    const [driver = null, datacenter = null, region = null, size = null, network = null] = values;
    const [publicIpv4 = null, privateIpv4 = null] = values.slice(5);
    return { driver, datacenter, region, size, network, publicIpv4, privateIpv4 };
  } catch {
    return NO_LOCATION;
  }
}

const items = (tree: Tree): Tree[] => (Array.isArray(tree.value) ? (tree.value as Tree[]) : []);
const isText = (value: unknown): value is string | null =>
  value === null || (typeof value === 'string' && value.length <= TEXT_MAX);
