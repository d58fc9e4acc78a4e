/** The cluster's records about the proxy, its certificates and DNS. Routes are stored only in their services' labels. */
import * as v from 'valibot';

import { StoredCertificate, CertificateEntry } from '../../planning/domains/renewal.ts';
import { ProxyEntry, DnsEntry } from '../../planning/domains/settings.ts';
import { DomainHealth } from '../../planning/domains/health.ts';
import { PagedRecord } from '../records/paged-record.ts';
import { ProxyNode } from '../../planning/domains/proxy-nodes.ts';
import { Withdrawal } from '../../planning/domains/dns-records.ts';
import { ClusterRecord } from '../records/cluster-record.ts';

const version = v.literal(1);
const Texts = v.array(v.string());

const StoredProxy = v.object({
  version,
  isEnabled: v.boolean(),
  /** Null until an operator has specified any. */
  settings: v.nullable(ProxyEntry),
  /** The content of `acme_ca`. */
  acmeCa: v.nullable(v.string()),
  /** The variables of the proxy's last complete deployment. */
  deployed: v.nullable(v.record(v.string(), v.string())),
  /** When the image's tag was last followed. */
  updatedAt: v.optional(v.number()),
});
export type StoredProxy = v.InferOutput<typeof StoredProxy>;
export const NO_PROXY: StoredProxy = { version: 1, isEnabled: false, settings: null, acmeCa: null, deployed: null };
export const proxyRecord = new ClusterRecord('proxy', StoredProxy, { empty: NO_PROXY });

/** Both keys are encrypted. */
const ProxyKeys = v.object({ version, account: v.nullable(v.string()), own: v.nullable(StoredCertificate) });
export const proxyKeysRecord = new ClusterRecord('proxy-keys', ProxyKeys, {
  empty: { version: 1, account: null, own: null },
});

export const certificatesRecord = new PagedRecord('site-certificates', CertificateEntry, ({ host }) => host);

const ProxyState = v.object({
  version,
  thumbprint: v.string(),
  nodes: v.array(ProxyNode),
  /** The addresses or names of the load balancers in front of the proxy. */
  balancers: Texts,
  /** The zone whose records belt writes. Deploy tokens can read it here. */
  zone: v.optional(v.string()),
});
export type ProxyState = v.InferOutput<typeof ProxyState>;
export const proxyStateRecord = new ClusterRecord('proxy-state', ProxyState, {
  empty: { version: 1, thumbprint: '', nodes: [], balancers: [] },
});

const DomainReport = v.object({
  version,
  checkedAt: v.number(),
  routesDigest: v.string(),
  domains: v.array(DomainHealth),
  ignored: v.array(v.object({ service: v.string(), why: v.string() })),
});
export type DomainReport = v.InferOutput<typeof DomainReport>;
export const NO_DOMAINS: DomainReport = { version: 1, checkedAt: 0, routesDigest: '', domains: [], ignored: [] };
/** The last check of all routes. Read-only certificates can read it. */
export const domainsRecord = new ClusterRecord('domains', DomainReport, { empty: NO_DOMAINS });

/** `takeovers` are the names whose foreign records an operator has agreed to replace, once. */
const StoredDns = v.object({
  version,
  entry: v.nullable(DnsEntry),
  takeovers: Texts,
  /** After an unverified restore, the marked records may still serve the former cluster. */
  isHeld: v.optional(v.boolean()),
  generation: v.optional(v.number()),
});
export const dnsRecord = new ClusterRecord('dns', StoredDns, { empty: { version: 1, entry: null, takeovers: [] } });

const DnsState = v.object({
  version,
  /** What the last successful update was asked for, and when it ended. */
  digest: v.string(),
  syncedAt: v.number(),
  published: Texts,
  conflicts: Texts,
  error: v.nullable(v.string()),
  withdrawn: v.array(Withdrawal),
});
export type DnsState = v.InferOutput<typeof DnsState>;
export const NO_DNS_STATE: DnsState = {
  version: 1,
  digest: '',
  syncedAt: 0,
  published: [],
  conflicts: [],
  error: null,
  withdrawn: [],
};
export const dnsStateRecord = new ClusterRecord('dns-state', DnsState, { empty: NO_DNS_STATE });
